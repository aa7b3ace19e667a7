/* Undoes a change: plans the call, checks the later entries, and makes the call as the user. */
#include <string.h>

#include "changes/internal.h"
#include "core/changes/undo.h"
#include "pure/base/text.h"
#include "view/view.h"

struct undo_op { /* lives as long as the request */
    struct config_changes *changes;
    struct config_change_scan scan;
    struct config_undo undo;
    struct config_change_id id;
    struct atl_revision planned_at;
    struct atl_error refusal; /* from a later entry */
};

static void answer_undone(enum atl_code code, const struct atl_error *, void *request)
{
    (void)code; /* the change is made; waiting only lets the caller's next request see it */
    config_reply_nothing(request);
}

/* The parameters of the ordinary method are not the caller's, so their errors go into the text. */
static void refuse_undo(struct atl_request *request, const struct atl_error *error,
                        const struct atl_errors *errors)
{
    if (errors != NULL && errors->count > 0 && error->code == ATL_E_INVALID)
        config_refuse(request, ATL_E_STATE, NULL, "cannot undo the change: %s: %s", errors->items[0].field,
                      errors->items[0].text);
    else if (error->code == ATL_E_INVALID)
        config_refuse(request, ATL_E_STATE, NULL, "cannot undo the change: %s", error->text);
    else
        atl_request_fail(request, error, NULL);
}

/* The disk returns, but the file systems on it do not. */
static void warn_of_restart(const struct undo_op *op)
{
    const struct config_guest_row *guest =
        config_status_find_guest(config_view_status(op->changes->config->view), op->undo.reattaching_vmid);
    if (guest != NULL && atl_text_is(guest->row.status, "running"))
        atl_request_warn(
            op->scan.request,
            ATL_CODED("undo-restart",
                      "guest %" PRIu32
                      " is running; if it has lost the disk, it needs a restart to use it as before"),
            op->undo.reattaching_vmid);
}

static void on_undone(const struct atl_reply *reply, void *user)
{
    const struct undo_op *op = user;
    struct atl_request *request = op->scan.request;
    for (size_t i = 0; i < reply->warning_count; i++)
        atl_request_warn(request, "%s", reply->warnings[i]);
    if (reply->code != ATL_OK) {
        refuse_undo(request, &reply->error, reply->errors);
        return;
    }
    warn_of_restart(op);
    config_changes_when_current(op->changes, answer_undone, request);
}

static void call_ordinary_method(void *user)
{
    struct undo_op *op = user;
    const struct config_undo *undo = &op->undo;
    const struct config_service *config = op->changes->config;
    ProtobufCMessage *input = NULL;
    if (op->refusal.code != ATL_OK || config_undo_decode(undo, &input, &op->refusal) != ATL_OK) {
        atl_request_fail(op->scan.request, &op->refusal, NULL);
        return;
    }

    const bool is_here = undo->node == NULL || strcmp(undo->node, config->program->node) == 0;
    const struct atl_call_options options = {
        .parent = op->scan.request, .node = is_here ? NULL : undo->node, .min_revision = op->planned_at};
    (void)atl_bus_call(config->bus, undo->rpc, input, &options, on_undone, op); /* ends with its parent */
}

static bool check_later_entry(const struct config_found_change *found, void *user)
{
    struct undo_op *op = user;
    const Atoll__Changes__V1__Entry *entry = found->stored->entry;
    if (atl_revision_equal(found->id.revision, op->id.revision) &&
        config_undo_check_sibling(&op->undo, entry, &op->refusal) != ATL_OK)
        return false;
    return config_change_id_compare(found->id, op->id) <= 0 ||
           config_undo_check_later(&op->undo, found->stored, &op->refusal) == ATL_OK;
}

static enum atl_code plan_undo(struct undo_op *op, const struct config_found_change *found,
                               struct atl_error *err)
{
    struct config_store *store = op->changes->config->store;
    const Atoll__Changes__V1__Entry *entry = found->stored->entry;
    if (entry->deleted && strcmp(entry->action, "delete") != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-object-deleted", "cannot undo the change: its object was deleted"));
    if (config_gaps_follow(&op->changes->gaps, entry->object, found->id.revision))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-gap", "cannot undo the change: the record has a gap after it"));
    ATL_TRY(config_undo_plan(&op->undo, config_store_tree(store), err));
    op->planned_at = config_store_revision(store);
    return ATL_OK;
}

/* The scan sees all changes up to the plan, and a digest in the plan refuses any newer one. */
static void begin_undo(struct config_changes *changes, struct atl_request *request,
                       const struct config_found_change *found, const void *input)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct undo_op *op = atl_arena_new(arena, struct undo_op);
    struct atl_error error;
    *op = (struct undo_op){
        .changes = changes, .id = found->id, .undo = {.stored = found->stored, .arena = arena}};
    if (plan_undo(op, found, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    config_undo_add_guard(&op->undo, ((const Atoll__Changes__V1__UndoRequest *)input)->guard);
    op->scan = (struct config_change_scan){
        .request = request,
        .query = {.object = op->undo.named.count > 0 ? NULL : found->stored->entry->object,
                  .after = {{found->id.revision.epoch, found->id.revision.number - 1}, CONFIG_CHANGE_GAP},
                  .before = {op->planned_at, CONFIG_CHANGE_GAP},
                  .is_oldest_first = true},
        .visit = check_later_entry,
        .end = call_ordinary_method,
        .user = op};
    config_changes_scan(changes, &op->scan);
}

void config_changes_handle_undo(struct config_changes *changes, struct atl_request *request,
                                const Atoll__Changes__V1__UndoRequest *in)
{
    config_changes_find(changes, request, in->id, begin_undo, in);
}
