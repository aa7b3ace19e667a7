/* Edit-and-retry for requests that change the tree. */
#include "tree/edit.h"

#include <stdlib.h>

#include "atoll/store/v1/store.msg.h"
#include "pure/codec/preview.h"
#include "tree/txn.h"
#include "tree/txn_author.h"

constexpr int TRIES_MAX = 20;
constexpr atl_ns RETRY_DELAY = 50 * ATL_MS;

struct edit_op {
    struct atl_edit edit;
    struct atl_edits *edits;
    struct edit_op *next;
    struct atl_timer *timer;
    struct atl_revision revision; /* revision of the committed transaction */
    int tries;
    bool waits; /* committed; waiting for the cache to reach `revision` */
};

struct atl_edits {
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache;
    struct edit_op *first;
};

struct atl_edits *atl_edits_new(struct atl_bus *bus, struct atl_tree_cache *tree_cache)
{
    struct atl_edits *edits = atl_new0(struct atl_edits);
    edits->bus = bus;
    edits->tree_cache = tree_cache;
    return edits;
}

static void free_edit(struct edit_op *op)
{
    struct edit_op **link = &op->edits->first;
    while (*link != op)
        link = &(*link)->next;
    *link = op->next;
    atl_timer_free(op->timer);
    free(op);
}

void atl_edits_free(struct atl_edits **edits)
{
    if (*edits == NULL)
        return;
    while ((*edits)->first != NULL) {
        const struct atl_edit edit = (*edits)->first->edit;
        free_edit((*edits)->first);
        if (edit.discard != NULL)
            edit.discard(edit.user);
    }
    free(*edits);
    *edits = NULL;
}

static void finish_edit(struct edit_op *op, const struct atl_error *error, const struct atl_errors *errors)
{
    const struct atl_edit edit = op->edit;
    free_edit(op);
    if (edit.finish != NULL) {
        edit.finish(error, errors, edit.user);
    } else if (error != NULL) {
        atl_request_fail(edit.request, error, errors);
    } else {
        if (edit.warn != NULL)
            edit.warn(edit.request, edit.user);
        (void)atl_request_reply(edit.request, edit.output);
    }
}

void atl_edits_on_cache_update(struct atl_edits *edits)
{
    for (struct edit_op *op = edits->first, *next = NULL; op != NULL; op = next) {
        next = op->next;
        if (op->waits && atl_tree_cache_reach(edits->tree_cache, op->revision))
            finish_edit(op, NULL, NULL);
    }
}

static void try_edit(void *user);

static void on_txn_done(const struct atl_txn_result *result, void *user)
{
    struct edit_op *op = user;
    struct atl_request *request = op->edit.request;
    if (result->code == ATL_E_CONFLICT && op->tries < TRIES_MAX &&
        atl_request_remaining(request) > 2 * RETRY_DELAY) {
        op->timer = atl_loop_timer(atl_bus_loop(op->edits->bus), RETRY_DELAY, 0, try_edit, op);
        return;
    }
    if (op->edit.on_result != NULL)
        op->edit.on_result(result, op->edit.user);
    if (result->code != ATL_OK) {
        finish_edit(op, &result->error, NULL);
        return;
    }
    op->waits = true;
    op->revision = result->revision;
    atl_edits_on_cache_update(op->edits);
}

static void pass_warning(const char *text, void *request)
{
    atl_request_warn(request, "%s", text);
}

static void try_edit(void *user)
{
    struct edit_op *op = user;
    struct atl_request *request = op->edit.request;
    struct atl_errors *errors = atl_arena_new(atl_request_arena(request), struct atl_errors);
    struct atl_error err = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    op->timer = NULL;
    op->tries++;
    atl_txn_init(&txn);
    txn.on_warning = pass_warning;
    txn.warning_user = request;
    enum atl_code code = ATL_OK;
    if (!atl_tree_cache_ready(op->edits->tree_cache))
        code = atl_fail(&err, ATL_E_UNAVAILABLE, NULL, "the configuration is not known yet, try again");
    else
        code = op->edit.make(request, op->edit.input, &txn, op->edit.user, errors, &err);
    if (atl_rpc_is_preview(atl_request_rpc(request)))
        pb_store_txn_request_set_dry_run(&txn.request, true);
    if (code != ATL_OK) {
        finish_edit(op, &err, errors->count > 0 ? errors : NULL);
    } else if (txn.request.n_operation == 0) {
        finish_edit(op, NULL, NULL);
    } else {
        atl_txn_send_as(op->edits->bus, atl_txn_author_of(request), &txn, atl_request_remaining(request),
                        on_txn_done, op);
    }
}

void atl_edit_begin(struct atl_edits *edits, const struct atl_edit *edit)
{
    struct edit_op *op = atl_new0(struct edit_op);
    op->edit = *edit;
    op->edits = edits;
    op->next = edits->first;
    edits->first = op;
    try_edit(op);
}
