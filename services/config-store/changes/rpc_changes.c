/* Lists and shows the entries that the caller may read. */
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "bus/handlers.h"
#include "changes/internal.h"
#include "core/changes/kinds.h"
#include "core/changes/undo.h"
#include "pure/codec/pack.h"

constexpr int LIST_LIMIT = 100;
constexpr int LIST_BYTES_MAX = 6 << 20;

void config_changes_when_current(struct config_changes *changes, config_shared_confirm_fn *fn, void *user)
{
    bool writable = false;
    (void)config_store_age(changes->config->store, &writable);
    if (writable)
        config_store_confirm(changes->config->store, fn, user);
    else
        fn(ATL_E_UNAVAILABLE, NULL, user);
}

/* One for a request. It lives in the request's arena. */
struct reader {
    struct config_changes *changes;
    struct atl_request *request;
    struct atl_subject subject;
    struct config_viewer viewer;
};

/* A subject is valid for one round of the loop, so call this before each use of the viewer. */
static enum atl_code refresh_viewer(struct reader *reader, struct atl_error *err)
{
    const struct config_service *config = reader->changes->config;
    reader->viewer.subject = &reader->subject;
    reader->viewer.tree = config_store_ahead(config->store);
    reader->viewer.gaps = &reader->changes->gaps;
    reader->viewer.arena = atl_request_arena(reader->request);
    return atl_authorizer_subject(config->authorizer, atl_request_principal(reader->request),
                                  &reader->subject, err);
}

static enum config_visibility judge_found(struct reader *reader, const struct config_found_change *found)
{
    if (found->stored->entry->n_difference == 0 && found->stored->n_lost_volume > 0)
        return CONFIG_CHANGE_HIDDEN; /* it only tells an undo that a disk is gone */
    return refresh_viewer(reader, NULL) == ATL_OK ? config_viewer_judge(&reader->viewer, found)
                                                  : CONFIG_CHANGE_HIDDEN;
}

/* Returns a copy with the fields that are not stored. */
static Atoll__Changes__V1__Stored *copy_for_answer(const struct config_found_change *found,
                                                   enum config_visibility visibility, struct atl_arena *arena)
{
    Atoll__Changes__V1__Stored *stored = atl_repack(&found->stored->base, &atl_msg_changes_v1_Stored, arena);
    stored->entry->summary = config_change_summary(stored->entry, arena);
    if (visibility == CONFIG_CHANGE_OF_DELETED)
        pb_changes_entry_set_deleted(stored->entry, true);
    if ((!stored->entry->deleted || strcmp(stored->entry->action, "delete") == 0) &&
        config_undo_check_kind(stored, NULL) == ATL_OK)
        pb_changes_entry_set_undoable(stored->entry, true);
    return stored;
}

/* --- the list --- */

struct list_op {
    struct reader reader;
    struct config_change_scan scan;
    const Atoll__Changes__V1__ListRequest *in;
    struct config_change_id before;
    struct config_gaps gaps; /* those that are not stated yet */
    Atoll__Changes__V1__EntryList reply;
    size_t capacity;
    size_t bytes;
};

static bool has_room(const struct list_op *op)
{
    return op->reply.n_entry < (op->in->has_limit ? op->in->limit : LIST_LIMIT) && op->bytes < LIST_BYTES_MAX;
}

static void add_to_list(struct list_op *op, Atoll__Changes__V1__Entry *entry)
{
    pb_changes_entry_list_add_entry(&op->reply, atl_request_arena(op->reader.request), &op->capacity, entry);
    op->bytes += protobuf_c_message_get_packed_size(&entry->base);
}

static void state_gaps_after(struct list_op *op, struct config_change_id id)
{
    for (; op->gaps.count > 0 && has_room(op); op->gaps.count--) {
        const Atoll__Changes__V1__Gap *gap = op->gaps.items[op->gaps.count - 1];
        const struct config_change_id end = {atl_revision_from_message(gap->to), CONFIG_CHANGE_GAP};
        if (config_change_id_compare(end, id) < 0)
            return;
        Atoll__Changes__V1__Entry *entry = config_gap_entry(gap, atl_request_arena(op->reader.request));
        if (config_change_id_compare(end, op->before) < 0 && config_gap_covers(gap, op->in->object) &&
            config_change_matches(entry, op->in))
            add_to_list(op, entry);
    }
}

static bool visit_for_list(const struct config_found_change *found, void *user)
{
    struct list_op *op = user;
    const bool wants_deleted = op->in->has_deleted ? op->in->deleted : op->in->object == NULL;
    if (!config_change_matches(found->stored->entry, op->in))
        return true;
    const enum config_visibility visibility = judge_found(&op->reader, found);
    if (visibility == CONFIG_CHANGE_HIDDEN || (visibility == CONFIG_CHANGE_OF_DELETED && !wants_deleted))
        return true;

    state_gaps_after(op, found->id);
    if (has_room(op))
        add_to_list(op, copy_for_answer(found, visibility, atl_request_arena(op->reader.request))->entry);
    return has_room(op);
}

static void send_list(void *user)
{
    struct list_op *op = user;
    state_gaps_after(op, (struct config_change_id){0});
    if (op->bytes >= LIST_BYTES_MAX)
        atl_request_warn(op->reader.request, "the answer is full; give before=%s for the older changes",
                         op->reply.entry[op->reply.n_entry - 1]->id);
    (void)atl_request_reply(op->reader.request, &op->reply.base);
}

static void start_list(enum atl_code code, const struct atl_error *, void *user)
{
    struct list_op *op = user;
    if (code != ATL_OK)
        atl_request_warn(op->reader.request,
                         "this node cannot reach the cluster, so newer changes may be missing");
    config_changes_catch_up(op->reader.changes);
    op->gaps = config_changes_gaps(op->reader.changes, atl_request_arena(op->reader.request));
    config_changes_scan(op->reader.changes, &op->scan);
}

static enum atl_code check_list(struct reader *reader, const Atoll__Changes__V1__ListRequest *in,
                                struct atl_error *err)
{
    const struct atl_list kinds = atl_list_from_text(in->kind, atl_request_arena(reader->request));
    ATL_TRY(refresh_viewer(reader, err));
    for (size_t i = 0; i < kinds.count; i++)
        if (config_change_kind_of(kinds.items[i]).name == NULL)
            return atl_fail(err, ATL_E_INVALID, "kind", "'%s' is no known kind of object", kinds.items[i]);
    if (in->deleted)
        ATL_TRY(atl_subject_need(&reader->subject, "/", (const char *const[]){"Sys.Syslog", NULL}, err));
    return in->object != NULL ? config_viewer_check_object(&reader->viewer, in->object, err) : ATL_OK;
}

static enum atl_code list_changes(struct config_changes *changes, struct atl_request *request,
                                  const Atoll__Changes__V1__ListRequest *in, struct atl_error *err)
{
    struct list_op *op = atl_arena_new(atl_request_arena(request), struct list_op);
    *op = (struct list_op){.reader = {.changes = changes, .request = request},
                           .in = in,
                           .before = {.revision = {UINT64_MAX, UINT64_MAX}},
                           .reply = pb_changes_entry_list()};
    if (in->before != NULL && !config_change_id_from_text(in->before, &op->before))
        return atl_fail(err, ATL_E_INVALID, "before", "expected the id of a change");
    ATL_TRY(check_list(&op->reader, in, err));

    op->scan = (struct config_change_scan){.request = request,
                                           .query = {.object = in->object, .before = op->before},
                                           .visit = visit_for_list,
                                           .end = send_list,
                                           .user = op};
    config_changes_when_current(changes, start_list, op);
    return ATL_OK;
}

/* --- one entry --- */

struct find_op {
    struct reader reader;
    struct config_change_scan scan;
    const char *id;
    struct config_found_change found;
    config_change_found_fn *fn;
    const void *input;
};

static bool visit_for_one(const struct config_found_change *found, void *user)
{
    struct find_op *op = user;
    const enum config_visibility visibility = config_change_id_compare(found->id, op->found.id) == 0
                                                  ? judge_found(&op->reader, found)
                                                  : CONFIG_CHANGE_HIDDEN;
    if (visibility != CONFIG_CHANGE_HIDDEN)
        op->found.stored = copy_for_answer(found, visibility, atl_request_arena(op->reader.request));
    return false;
}

static void end_find(void *user)
{
    struct find_op *op = user;
    if (op->found.stored != NULL)
        op->fn(op->reader.changes, op->reader.request, &op->found, op->input);
    else
        config_refuse(op->reader.request, ATL_E_ABSENT, "id",
                      ATL_CODED("no-such-change", "change '%s' does not exist, or you may not read it"),
                      op->id);
}

static void start_find(enum atl_code code, const struct atl_error *, void *user)
{
    struct find_op *op = user;
    (void)code; /* this node's copy still has all older entries */
    config_changes_scan(op->reader.changes, &op->scan);
}

void config_changes_find(struct config_changes *changes, struct atl_request *request, const char *id,
                         config_change_found_fn *fn, const void *input)
{
    struct find_op *op = atl_arena_new(atl_request_arena(request), struct find_op);
    *op = (struct find_op){
        .reader = {.changes = changes, .request = request}, .id = id, .fn = fn, .input = input};
    if (!config_change_id_from_text(id, &op->found.id)) {
        config_refuse(request, ATL_E_INVALID, "id", "expected the id of a change");
        return;
    }

    const struct atl_revision revision = op->found.id.revision;
    op->scan = (struct config_change_scan){
        .request = request,
        .query = {.after = {{revision.epoch, revision.number - 1}, CONFIG_CHANGE_GAP},
                  .before = {revision, op->found.id.index + 1}},
        .visit = visit_for_one,
        .end = end_find,
        .user = op};
    config_changes_when_current(changes, start_find, op);
}

static void send_found(struct config_changes *, struct atl_request *request,
                       const struct config_found_change *found, const void *)
{
    (void)atl_request_reply(request, &found->stored->entry->base);
}

static void get_change(struct config_changes *changes, struct atl_request *request,
                       const Atoll__Changes__V1__GetRequest *in)
{
    config_changes_find(changes, request, in->id, send_found, NULL);
}

/* --- the last change of a setting --- */

struct setting_search {
    struct config_change_scan scan;
    const Atoll__Changes__V1__FindSettingRequest *in;
    Atoll__Changes__V1__FindSettingReply reply;
};

static bool visit_for_setting(const struct config_found_change *found, void *user)
{
    struct setting_search *op = user;
    const Atoll__Changes__V1__Entry *entry = found->stored->entry;
    if (entry->time < op->in->since || strcmp(entry->action, "change") != 0)
        return false;
    for (size_t i = 0; i < entry->n_difference; i++)
        if (strcmp(entry->difference[i]->key, op->in->key) == 0)
            pb_changes_find_setting_reply_set_time(&op->reply, entry->time);
    return !op->reply.has_time;
}

static void send_setting(void *user)
{
    struct setting_search *op = user;
    (void)atl_request_reply(op->scan.request, &op->reply.base);
}

static void find_setting(struct config_changes *changes, struct atl_request *request,
                         const Atoll__Changes__V1__FindSettingRequest *in)
{
    struct setting_search *op = atl_arena_new(atl_request_arena(request), struct setting_search);
    *op = (struct setting_search){
        .scan = {.request = request,
                 .query = {.object = in->object, .before = {.revision = {UINT64_MAX, UINT64_MAX}}},
                 .visit = visit_for_setting,
                 .end = send_setting,
                 .user = op},
        .in = in,
        .reply = pb_changes_find_setting_reply()};
    config_changes_catch_up(changes);
    config_changes_scan(changes, &op->scan);
}

ATL_HANDLERS(changes_v1_Changes, struct config_changes, .ListChanges_try = list_changes,
             .GetChange = get_change, .FindSetting = find_setting, .UndoChange = config_changes_handle_undo,
             .UndoActions_try = config_changes_handle_undo_actions,
             .UndoActionsPreview_try = config_changes_handle_undo_actions,
             .Plan_try = config_changes_handle_plan, .Sign_try = config_changes_handle_sign,
             .BlankChange = config_changes_handle_blank, .Fetch_try = config_changes_handle_fetch);

void config_changes_serve(struct config_changes *changes)
{
    ATL_SERVE(changes->config->bus, changes_v1_Changes, changes);
}
