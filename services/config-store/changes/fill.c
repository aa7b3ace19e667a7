/* Fills this node's gaps from the other nodes, one call at a time, and answers their calls. */
#include <stdlib.h>
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "atoll/store/v1/directory.atl.h"
#include "changes/internal.h"
#include "pure/base/array.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

constexpr atl_ns FIRST_PAUSE = 100 * ATL_MS;
constexpr atl_ns LONGEST_PAUSE = 15 * ATL_SECOND;
constexpr atl_ns FETCH_DEADLINE = 10 * ATL_SECOND;

constexpr int FETCH_BYTES = 512 << 10;

/* A round asks each node for each gap, and skips a node after its first failure. */
struct config_fill_round {
    struct atl_arena arena;
    struct atl_list nodes;
    size_t at; /* the node that is asked */
    uint64_t write_failures;
    struct atl_call *call;
    const Atoll__Changes__V1__Gap *gap;
    /* The node's own gaps before its first page. Later it may have filled a part that we have passed. */
    struct config_gaps theirs;
    bool has_theirs;
};

struct atl_list config_changes_other_nodes(const struct config_changes *changes, struct atl_arena *arena)
{
    const struct config_tree *tree = config_store_ahead(changes->config->store);
    struct atl_list nodes = {0};
    for (size_t i = config_tree_seek(tree, ATL_DIRECTORY_PREFIX); i < tree->count; i++) {
        const struct config_file *file = tree->files[i];
        const char *name = atl_text_after(file->path, ATL_DIRECTORY_PREFIX);
        if (name == NULL)
            break;
        const Atoll__Store__V1__DirectoryNode *node =
            (const void *)atl_unpack(&atl_msg_store_v1_DirectoryNode, file->bytes, file->size, arena);
        if (node != NULL && !node->associate && strcmp(name, changes->config->program->node) != 0)
            atl_list_append(&nodes, atl_arena_strdup(arena, name), arena);
    }
    return nodes;
}

/* --- asking --- */

static void on_fetched(const struct atl_reply *reply, void *user);

static void fetch_after(struct config_changes *changes, const char *id)
{
    struct config_fill_round *round = changes->round;
    auto request = pb_changes_fetch_request();
    pb_changes_fetch_request_set_after(&request, id);
    request.to = round->gap->to;
    round->call = atl_bus_call(
        changes->config->bus, &atl_rpc_changes_v1_Changes_Fetch, &request.base,
        &(const struct atl_call_options){.deadline = FETCH_DEADLINE, .node = round->nodes.items[round->at]},
        on_fetched, changes);
}

static void end_round(struct config_changes *changes)
{
    struct config_fill_round *round ATL_FREE_AT_EXIT = ATL_STEAL(changes->round);
    if (round == NULL)
        return;
    if (round->call != NULL)
        atl_call_cancel(round->call);
    atl_arena_done(&round->arena);
}

static void ask_next(struct config_changes *changes)
{
    struct config_fill_round *round = changes->round;
    for (; round->at < round->nodes.count && round->write_failures == changes->failures; round->at++) {
        const Atoll__Changes__V1__Gap *gap =
            config_gaps_find_open(&changes->gaps, round->nodes.items[round->at]);
        if (gap == NULL)
            continue;
        round->gap = atl_repack(&gap->base, &atl_msg_changes_v1_Gap, &round->arena);
        round->has_theirs = false;
        const struct config_change_id start = {atl_revision_from_message(gap->from), CONFIG_CHANGE_GAP};
        fetch_after(changes, config_change_id_to_text(start, &round->arena));
        return;
    }
    end_round(changes);
    config_changes_fill_soon(changes);
}

static void narrow_gaps(struct config_changes *changes, const struct config_gaps *theirs)
{
    struct config_fill_round *round = changes->round;
    const struct config_gaps gaps =
        config_gaps_narrow(&changes->gaps, round->gap, round->nodes.items[round->at], theirs, &round->arena);
    config_changes_set_gaps(changes, &gaps, (struct atl_revision){0});
    config_changes_save(changes);
}

static void on_fetched(const struct atl_reply *reply, void *user)
{
    struct config_changes *changes = user;
    struct config_fill_round *round = changes->round;
    const Atoll__Changes__V1__FetchReply *page = (const void *)reply->output;
    round->call = NULL;
    if (reply->code != ATL_OK || round->write_failures != changes->failures ||
        !config_changes_add(changes, page->stored, page->n_stored)) {
        round->at++;
        ask_next(changes);
        return;
    }

    changes->blanked_at = 0; /* that node may not have blanked these entries yet */
    if (!round->has_theirs)
        round->theirs = config_gaps_copy(
            &(const struct config_gaps){.items = page->gap, .count = page->n_gap}, (struct atl_revision){0},
            (struct atl_revision){UINT64_MAX, UINT64_MAX}, &round->arena);
    round->has_theirs = true;
    if (page->more && page->n_stored > 0) {
        config_changes_save(changes);
        fetch_after(changes, page->stored[page->n_stored - 1]->entry->id);
        return;
    }
    narrow_gaps(changes, &round->theirs);
    ask_next(changes);
}

static void on_fill_timer(void *user)
{
    struct config_changes *changes = user;
    changes->fill_timer = NULL;
    changes->round = atl_new0(struct config_fill_round);
    changes->round->nodes = config_changes_other_nodes(changes, &changes->round->arena);
    changes->round->write_failures = changes->failures;
    config_changes_set_gaps(changes, &changes->gaps, (struct atl_revision){0}); /* a node may have left */
    ask_next(changes);
}

void config_changes_fill_soon(struct config_changes *changes)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct atl_list nodes = config_changes_other_nodes(changes, &arena);
    for (size_t i = 0; i < nodes.count && changes->round == NULL && changes->fill_timer == NULL; i++) {
        if (config_gaps_find_open(&changes->gaps, nodes.items[i]) == NULL)
            continue;
        changes->fill_pause = atl_backoff_next(changes->fill_pause, FIRST_PAUSE, LONGEST_PAUSE);
        changes->fill_timer =
            atl_loop_timer(changes->config->loop, changes->fill_pause, 0, on_fill_timer, changes);
    }
}

void config_changes_fill_done(struct config_changes *changes)
{
    atl_timer_free(ATL_STEAL(changes->fill_timer));
    end_round(changes);
}

/* --- answering --- */

struct fetch_op { /* lives as long as the request */
    struct config_change_scan scan;
    struct config_changes *changes;
    uint64_t write_failures;
    Atoll__Changes__V1__FetchReply reply;
    size_t capacity;
    size_t bytes;
};

static bool add_to_page(const struct config_found_change *found, void *user)
{
    struct fetch_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->scan.request);
    pb_changes_fetch_reply_add_stored(&op->reply, arena, &op->capacity,
                                      atl_repack(&found->stored->base, &atl_msg_changes_v1_Stored, arena));
    op->bytes += protobuf_c_message_get_packed_size(&found->stored->base);
    pb_changes_fetch_reply_set_more(&op->reply, op->bytes >= FETCH_BYTES);
    return !op->reply.more;
}

static void send_page(void *user)
{
    struct fetch_op *op = user;
    if (op->write_failures != op->changes->failures) /* the gaps of the reply lack that loss */
        config_refuse(op->scan.request, ATL_E_UNAVAILABLE, NULL,
                      "this node cannot write its record of changes");
    else
        (void)atl_request_reply(op->scan.request, &op->reply.base);
}

enum atl_code config_changes_handle_fetch(struct config_changes *changes, struct atl_request *request,
                                          const Atoll__Changes__V1__FetchRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct fetch_op *op = atl_arena_new(arena, struct fetch_op);
    struct config_record_query query = {.before = {atl_revision_from_message(in->to), CONFIG_CHANGE_GAP},
                                        .is_oldest_first = true};
    if (!config_change_id_from_text(in->after, &query.after))
        return atl_fail(err, ATL_E_INVALID, "after", "expected the id of a change");
    config_changes_catch_up(changes);
    if (!changes->is_following || !atl_revision_reached(changes->followed.revision, query.before.revision))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "this node has not reached that revision");

    const struct config_gaps gaps = config_changes_gaps(changes, arena);
    *op = (struct fetch_op){
        .scan = {.request = request, .query = query, .visit = add_to_page, .end = send_page, .user = op},
        .changes = changes,
        .write_failures = changes->failures,
        .reply = pb_changes_fetch_reply()};
    op->reply.gap = gaps.items;
    op->reply.n_gap = gaps.count;
    config_changes_scan(changes, &op->scan);
    return ATL_OK;
}
