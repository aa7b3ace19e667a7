/* The handover transaction, and finding the owner node after a failure. */
#include "guest/handover.h"

#include "atoll/store/v1/store.msg.h"
#include "core/migration/move_owner.h"
#include "io/wait.h"
#include "tree/txn.h"

static const atl_ns retry_delay = 300 * ATL_MS;
static const atl_ns write_within = 5 * ATL_SECOND;

void compute_handover_init(struct compute_handover *handover, const struct compute_guest_kind *kind,
                           const char *source, const char *target, uint32_t vmid)
{
    compute_guest_path(kind, source, vmid, handover->source);
    compute_guest_path(kind, target, vmid, handover->target);
}

static enum atl_code send_txn(const struct compute_handover *handover, struct atl_txn *txn,
                              struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    struct atl_revision now;
    txn->patient = true;
    ATL_TRY(atl_task_bus(handover->task, &bus, err));
    return atl_txn_send_wait(bus, txn, write_within, &now, err);
}

enum atl_code compute_handover_commit(const struct compute_handover *handover, struct atl_revision revision,
                                      const struct atl_buf *text, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, handover->source, revision);
    atl_txn_rename(&txn, handover->source, handover->target);
    atl_txn_put(&txn, handover->target, text->data, text->length);
    return send_txn(handover, &txn, err);
}

enum atl_code compute_handover_clone(struct compute_guest_task *clone, const char *target,
                                     const struct atl_buf *text, struct atl_error *err)
{
    struct compute_handover handover = {.task = clone->task, .arena = clone->arena};
    if (target == NULL)
        return compute_guest_write_file(clone, text, err);
    compute_handover_init(&handover, clone->kind, clone->node, target, clone->vmid);
    return compute_handover_commit(&handover, clone->file.revision, text, err);
}

/* Bypasses all caches. */
static enum atl_code read_linearizable(const struct compute_handover *handover, const char *path,
                                       bool *ret_found, struct atl_file *ret_file, struct atl_error *err)
{
    auto request = pb_store_get_request();
    const ProtobufCMessage *output = NULL;
    request.path = atl_arena_strdup(handover->arena, path);
    pb_store_get_request_set_linearizable(&request, true);
    const struct atl_task_call call = {
        .rpc = &atl_rpc_store_v1_Store_Get, .input = &request.base, .to_the_end = true};
    enum atl_code code = atl_task_call_at(handover->task, &call, handover->arena, &output, err);
    *ret_found = code == ATL_OK;
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    const Atoll__Store__V1__File *file = ((const Atoll__Store__V1__GetReply *)output)->file;
    *ret_file = (struct atl_file){
        .path = file->path,
        .bytes = atl_arena_strndup(handover->arena, (const char *)file->content.data, file->content.len),
        .size = file->content.len,
        .revision = atl_revision_from_message(file->revision)};
    return ATL_OK;
}

enum atl_code compute_handover_read(const struct compute_handover *handover, bool *ret_found,
                                    struct atl_file *ret_file, struct atl_error *err)
{
    return read_linearizable(handover, handover->source, ret_found, ret_file, err);
}

/* Rewrites the same text, so that a delayed handover fails its revision check. */
static enum atl_code bump_revision(const struct compute_handover *handover, const struct atl_file *file,
                                   struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, handover->source, file->revision);
    atl_txn_put(&txn, handover->source, file->bytes, file->size);
    return send_txn(handover, &txn, err);
}

/* One attempt. On success *ret_side is final. */
static enum atl_code try_resolve_owner(const struct compute_handover *handover, enum compute_side *ret_side,
                                       struct atl_error *err)
{
    struct atl_file file = {0};
    struct atl_file other = {0};
    bool found = false;
    bool at_target = false;
    ATL_TRY(read_linearizable(handover, handover->source, &found, &file, err));
    if (!found)
        ATL_TRY(read_linearizable(handover, handover->target, &at_target, &other, err));
    enum compute_move_file source = COMPUTE_FILE_ABSENT;
    if (found)
        source = handover->locked(&file, handover->arena) ? COMPUTE_FILE_LOCKED : COMPUTE_FILE_FREE;
    enum compute_move_verdict verdict = compute_move_choose_owner(source, at_target);
    *ret_side = verdict == COMPUTE_MOVE_TARGET ? COMPUTE_SIDE_TARGET : COMPUTE_SIDE_SETTLED;
    if (verdict != COMPUTE_MOVE_OPEN)
        return ATL_OK;
    *ret_side = COMPUTE_SIDE_SOURCE;
    return bump_revision(handover, &file, err);
}

enum compute_side compute_handover_resolve(const struct compute_handover *handover)
{
    bool has_warned = false;
    for (struct atl_wait wait = atl_wait_begin(ATL_NO_TIMEOUT, retry_delay);; (void)atl_wait_pause(&wait)) {
        struct atl_error error = {0};
        enum compute_side side = COMPUTE_SIDE_SETTLED;
        enum atl_code code = try_resolve_owner(handover, &side, &error);
        if (code == ATL_OK)
            return side;
        if (!has_warned && code != ATL_E_CONFLICT) {
            atl_task_warn(handover->task, "cannot tell which node owns the guest, retrying: %s", error.text);
            has_warned = true;
        }
    }
}
