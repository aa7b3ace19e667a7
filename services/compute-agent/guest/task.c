/* The configuration file and the tree lock of a guest, for task workers. */
#include "guest/task.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/pool/v1/pool.msg.h"
#include "atoll/storage/v1/remains.msg.h"
#include "pure/access/retired.h"
#include "pure/base/fnv.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/firewall_path.h"
#include "tree/txn.h"

constexpr int LOCK_TTL_MS = 60000;

enum atl_code compute_guest_read_file(struct compute_guest_task *guest, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    char *path = atl_arena_alloc(guest->arena, COMPUTE_GUEST_PATH_MAX);
    compute_guest_path(guest->kind, guest->node, guest->vmid, path);
    enum atl_code code = atl_store_get_wait(bus, path, guest->arena, &guest->file, err);
    guest->file.path = path;
    return code == ATL_E_ABSENT ? compute_guest_fail_absent(path, err) : code;
}

static void log_warning(const char *text, void *task)
{
    atl_task_warn(task, "%s", text);
}

/* text NULL: deletes the file. retired: the record of its id, or NULL. */
static enum atl_code change_file(struct compute_guest_task *guest, const struct atl_buf *text,
                                 const char *retired, struct atl_error *err)
{
    const char *path = guest->file.path;
    atl_assert(path != NULL); /* the file was read */
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    txn.patient = guest->waits_for_quorum;
    txn.on_warning = log_warning;
    txn.warning_user = guest->task;
    atl_txn_compare(&txn, path, guest->file.revision);
    if (guest->lock.held)
        atl_txn_compare(&txn, guest->lock.path, guest->lock.revision);
    if (text != NULL)
        atl_txn_put(&txn, path, text->data, text->length);
    else
        atl_txn_delete(&txn, path);
    if (retired != NULL)
        atl_txn_put(&txn, atl_retired_path(guest->vmid, guest->arena), retired, strlen(retired));
    struct atl_bus *bus = NULL;
    struct atl_revision revision = {0};
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(atl_txn_send_wait(bus, &txn, 0, &revision, err));
    guest->file.revision = revision;
    guest->waits_for_quorum = true;
    return ATL_OK;
}

enum atl_code compute_guest_write_file(struct compute_guest_task *guest, const struct atl_buf *text,
                                       struct atl_error *err)
{
    atl_assert(text != NULL);
    return change_file(guest, text, NULL, err);
}

enum atl_code compute_guest_write_with_identity(struct compute_guest_task *guest, const char *text,
                                                const char *identity, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf whole = {0};
    atl_buf_text(&whole, atl_guest_identity_write(text, identity, guest->vmid, guest->arena));
    return change_file(guest, &whole, NULL, err);
}

char *compute_guest_identity(const struct compute_guest_task *guest)
{
    return atl_guest_identity_read(guest->file.bytes, guest->file.size, guest->vmid, guest->arena);
}

bool compute_guest_may_be_written(enum atl_code code)
{
    return code != ATL_E_CONFLICT && code != ATL_E_LIMIT;
}

enum atl_code compute_guest_delete_file(struct compute_guest_task *guest, struct atl_error *err)
{
    return change_file(guest, NULL, NULL, err);
}

static enum atl_code check_growth(struct compute_guest_task *guest,
                                  Atoll__Pool__V1__CheckGrowthRequest *request, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    request->vmid = guest->vmid;
    return atl_task_call(guest->task, &atl_rpc_pool_v1_Pools_CheckGrowth, &request->base, 0, guest->arena,
                         &output, err);
}

enum atl_code compute_guest_check_file(struct compute_guest_task *guest, const struct atl_buf *text,
                                       struct atl_error *err)
{
    auto request = pb_pool_check_growth_request();
    pb_pool_check_growth_request_set_content(&request, (const uint8_t *)text->data, text->length);
    return check_growth(guest, &request, err);
}

enum atl_code compute_guest_check_resize(struct compute_guest_task *guest, uint64_t now_bytes,
                                         uint64_t size_bytes, struct atl_error *err)
{
    auto request = pb_pool_check_growth_request();
    pb_pool_check_growth_request_set_more_bytes(&request,
                                                size_bytes > now_bytes ? size_bytes - now_bytes : 0);
    return check_growth(guest, &request, err);
}

void compute_guest_end_resize(struct compute_guest_task *guest)
{
    (void)compute_guest_check_resize(guest, 0, 0, NULL); /* the reservation also expires */
}

enum atl_code compute_guest_read_firewall(const struct compute_guest_task *guest, char **ret_text,
                                          struct atl_error *err)
{
    struct atl_file file = {0};
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    enum atl_code code =
        atl_store_get_wait(bus, atl_firewall_path(guest->vmid, guest->arena), guest->arena, &file, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    *ret_text = file.size > 0 ? atl_arena_strndup(guest->arena, file.bytes, file.size) : NULL;
    return ATL_OK;
}

enum atl_code compute_guest_write_both(const struct compute_guest_task *guest, const struct atl_buf *text,
                                       const struct compute_guest_task *other,
                                       const struct atl_buf *other_text, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_bus *bus = NULL;
    struct atl_revision revision;
    atl_txn_init(&txn);
    txn.patient = guest->waits_for_quorum;
    atl_txn_compare(&txn, guest->file.path, guest->file.revision);
    atl_txn_compare(&txn, other->file.path, other->file.revision);
    atl_txn_put(&txn, guest->file.path, text->data, text->length);
    atl_txn_put(&txn, other->file.path, other_text->data, other_text->length);
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    return atl_txn_send_wait(bus, &txn, 0, &revision, err);
}

enum atl_code compute_guest_retire(struct compute_guest_task *guest, bool purges_jobs, const char *former,
                                   struct atl_error *err)
{
    auto request = pb_storage_find_remains_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Remains_DescribeId, .input = &request.base, .to_the_end = true};
    const ProtobufCMessage *output = NULL;
    pb_storage_find_remains_request_set_vmid(&request, guest->vmid);
    pb_storage_find_remains_request_set_ignores_jobs(&request, purges_jobs);
    pb_storage_find_remains_request_set_guest(&request, former);
    /* Without an answer, a record without owners protects the id until storage-agent has looked. */
    const char *record =
        atl_task_call_at(guest->task, &call, guest->arena, &output, NULL) == ATL_OK
            ? ((const Atoll__Storage__V1__DescribeIdReply *)output)->record
            : atl_retired_write(&(const struct atl_retired){.time = atl_clock_wall_seconds()}, guest->arena);
    ATL_TRY(change_file(guest, NULL, record, err));
    if (record != NULL)
        atl_task_log(guest->task,
                     "id %" PRIu32 " stays reserved while its backups, volumes, replicas or jobs exist",
                     guest->vmid);
    return ATL_OK;
}

/* Names the holder of a guest's lock after its task, so that the agent can release the lock of a dead worker.
 */
static char *new_lock_owner(const char *upid)
{
    return atl_format("compute-agent/%016" PRIx64, atl_fnv64_text(ATL_FNV64_INIT, upid));
}

void compute_guest_release_dead_locks(struct atl_bus *bus, const struct atl_task_info *task)
{
    ATL_FREE_AT_EXIT char *owner = new_lock_owner(task->upid);
    const char *receiver = strchr(task->parts.id, '>'); /* see compute_task_handover_id() */
    const uint32_t guests[] = {atl_upid_guest(&task->parts),
                               receiver != NULL ? (uint32_t)strtoul(receiver + 1, NULL, 10) : 0};
    for (size_t i = 0; i < ATL_COUNT(guests); i++) {
        char name[COMPUTE_GUEST_LOCK_NAME_MAX];
        compute_guest_treelock_name(guests[i], name);
        if (guests[i] != 0)
            atl_treelock_release_for(bus, name, owner);
    }
}

enum atl_code compute_guest_acquire_lock(struct compute_guest_task *guest, bool wait_for_quorum,
                                         struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    char name[COMPUTE_GUEST_LOCK_NAME_MAX];
    ATL_FREE_AT_EXIT char *owner = new_lock_owner(atl_task_upid(guest->task));
    compute_guest_treelock_name(guest->vmid, name);
    const atl_ns wait = 10 * ATL_SECOND;
    const atl_ns deadline = atl_clock_monotonic() + wait;
    struct atl_error error = {0};
    while (atl_treelock_wait_as(bus, name, owner, LOCK_TTL_MS, wait, &guest->lock, &error) != ATL_OK)
        if (!wait_for_quorum || error.reason != ATL_REASON_NO_QUORUM || atl_clock_monotonic() >= deadline)
            return atl_fail_from(err, &error, "%s", error.text);
    guest->locked_at = atl_clock_monotonic();
    return ATL_OK;
}

enum atl_code compute_guest_renew_lock(struct compute_guest_task *guest, struct atl_error *err)
{
    if (atl_task_stopped(guest->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    if (!guest->lock.held || atl_clock_monotonic() - guest->locked_at < LOCK_TTL_MS / 4 * ATL_MS)
        return ATL_OK;
    guest->locked_at = atl_clock_monotonic();
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    return atl_treelock_renew_wait(bus, &guest->lock, err);
}

void compute_guest_release_lock(struct compute_guest_task *guest)
{
    struct atl_bus *bus = NULL;
    if (guest->lock.held && atl_task_bus(guest->task, &bus, NULL) == ATL_OK)
        atl_treelock_release_wait(bus, &guest->lock);
}

const char **compute_guest_split_lines(const char *text, struct atl_arena *arena)
{
    size_t count = 0;
    for (const char *at = text; *at != '\0'; at++)
        count += *at == '\n';
    const char **lines = atl_arena_array(arena, const char *, count + 2);
    count = 0;
    for (const char *at = text; *at != '\0';) {
        size_t length = strcspn(at, "\n");
        if (length > 0)
            lines[count++] = atl_arena_strndup(arena, at, length);
        at += length;
        at += *at == '\n';
    }
    lines[count] = NULL;
    return lines;
}
