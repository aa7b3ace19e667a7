/*
 * Removes what an acceptance test has created. After a kill or a power cut, a file of the tree tells what
 * that may be. The test's own node then removes it, or the first online node while that one is off.
 */
#include <unistd.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/ha/v1/ha.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "io/fs.h"
#include "proof/proof.h"
#include "pure/access/leader.h"
#include "pure/access/retired.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "task/wait.h"

/* A request of a killed test may still create its guest. */
constexpr int LATE_REQUEST_S = 50;

static enum atl_code find_guest(struct atl_oneshot *call, struct atl_guest_ref *guest, struct atl_file *file,
                                struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    ATL_TRY(node_read_status(call, &status, err));
    for (size_t i = 0; i < 2 * status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i / 2];
        if (strcmp(row->type, "node") != 0)
            continue;
        guest->is_container = i % 2 != 0;
        ATL_TRY(atl_oneshot_read(call,
                                 atl_arena_format(call->arena, "nodes/%s/%s/%" PRIu32 ".conf", row->name,
                                                  guest->is_container ? "lxc" : "qemu-server", guest->vmid),
                                 file, err));
        if (atl_oneshot_is_absent(file))
            continue;
        guest->node = row->name;
        return ATL_OK;
    }
    return ATL_OK;
}

static enum atl_code leave_ha(struct atl_oneshot *call, uint32_t vmid, struct atl_error *err)
{
    struct atl_file record;
    const char *sid = atl_arena_format(call->arena, "vm:%" PRIu32, vmid);
    ATL_TRY(atl_oneshot_read(call, "ha/resources.cfg", &record, err));
    if (strstr(record.bytes, sid + strlen("vm:")) == NULL)
        return ATL_OK;
    auto request = pb_ha_remove_resource_request();
    pb_ha_remove_resource_request_set_sid(&request, sid);
    const enum atl_code code = ATL_CALL(node_client(call), ha_v1_Ha_RemoveResource, &request, NULL, err);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

static enum atl_code delete_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest, bool is_locked,
                                  struct atl_error *err)
{
    ATL_TRY(leave_ha(call, guest->vmid, err));
    if (is_locked && guest->is_container) { /* the deletion of a container has no skiplock */
        const Atoll__Lxc__V1__ContainerRef *ct =
            ATL_GUEST_REQUEST(lxc_container_ref, node_client(call), *guest);
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(lxc_v1_LxcVolumes_Repair, ct), err));
    }
    ATL_TRY(node_proof_stop_guest(call, guest, err));
    if (guest->is_container) {
        Atoll__Lxc__V1__DeleteRequest *request =
            ATL_GUEST_REQUEST(lxc_delete_request, node_client(call), *guest);
        pb_lxc_delete_request_set_purge(request, true);
        pb_lxc_delete_request_set_destroy_unreferenced_disks(request, true);
        pb_lxc_delete_request_set_force(request, true);
        pb_lxc_delete_request_set_for_good(request, true);
        return node_proof_run_task(call, ATL_REQUEST(lxc_v1_Lxc_Delete, request), err);
    }
    Atoll__Qemu__V1__DeleteRequest *request =
        ATL_GUEST_REQUEST(qemu_delete_request, node_client(call), *guest);
    pb_qemu_delete_request_set_purge(request, true);
    pb_qemu_delete_request_set_destroy_unreferenced_disks(request, true);
    pb_qemu_delete_request_set_skiplock(request, true);
    pb_qemu_delete_request_set_for_good(request, true);
    return node_proof_run_task(call, ATL_REQUEST(qemu_v1_Qemu_Delete, request), err);
}

enum atl_code node_proof_remove_guest(struct atl_oneshot *call, uint32_t vmid, struct atl_error *err)
{
    struct atl_guest_ref guest = {.vmid = vmid};
    struct atl_file file;
    ATL_TRY(find_guest(call, &guest, &file, err));
    if (guest.node == NULL)
        return ATL_OK;
    const bool is_locked = atl_guest_file_value(file.bytes, file.size, "", "lock", call->arena) != NULL;
    if (file.bytes[0] != '#' || !atl_text_begins(file.bytes + 1, node_proof_description(call, vmid))) {
        /* A new guest gets its description when its creation ends. */
        return is_locked ? atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " is still being created", vmid)
                         : ATL_OK;
    }

    struct atl_error cause = {0};
    if (delete_guest(call, &guest, is_locked, &cause) != ATL_OK)
        return atl_fail_from(err, &cause, "guest %" PRIu32 ": %s", vmid, cause.text);
    return ATL_OK;
}

struct place {
    const char *node;
    const char *storage;
    const char *content; /* NULL: all kinds */
};

/* The test has chosen an id that had no remains, so all volumes of that id are its own. */
static enum atl_code remove_volumes(struct atl_oneshot *call, const struct place *place, uint32_t vmid,
                                    struct atl_error *err)
{
    const Atoll__Storage__V1__ListContentReply *volumes = NULL;
    auto query = pb_storage_list_content_request();
    pb_storage_list_content_request_set_node(&query, place->node);
    pb_storage_list_content_request_set_storage(&query, place->storage);
    pb_storage_list_content_request_set_vmid(&query, vmid);
    pb_storage_list_content_request_set_content(&query, place->content);
    const enum atl_code code =
        ATL_CALL(node_client(call), storage_v1_Storage_ListContent, &query, &volumes, err);
    if (code == ATL_E_ABSENT)
        atl_task_warn(call->task,
                      "storage %s no longer exists; its disks may still hold data of guest %" PRIu32,
                      place->storage, vmid);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;

    auto request = pb_storage_delete_volume_request();
    request.node = query.node;
    request.storage = query.storage;
    pb_storage_delete_volume_request_set_for_good(&request, true);
    for (size_t i = 0; i < volumes->n_entry; i++) {
        request.volume = volumes->entry[i]->volid;
        if (volumes->entry[i]->vmid == vmid)
            ATL_TRY(node_proof_run_task(call, ATL_REQUEST(storage_v1_Storage_DeleteVolume, &request), err));
    }
    return ATL_OK;
}

static enum atl_code restore_node(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofStep *step,
                                  uint32_t vmid, struct atl_error *err)
{
    const bool is_fence = strcmp(step->area, "fence") == 0;
    if (!is_fence && strcmp(step->area, "speed") != 0)
        return ATL_OK;
    Atoll__Cluster__V1__ProofNodeRequest *request = node_proof_node_request(call, step->node, vmid);
    request->has_was_stalled = request->was_stalled = is_fence;
    return ATL_CALL(node_client(call), cluster_v1_ProofNodes_Restore, request, NULL, err);
}

static const Atoll__Cluster__V1__StatusRow *find_node(const Atoll__Cluster__V1__GetStatusReply *status,
                                                      const char *node)
{
    for (size_t i = 0; i < status->n_entry; i++)
        if (strcmp(status->entry[i]->type, "node") == 0 && atl_text_is(status->entry[i]->name, node))
            return status->entry[i];
    return NULL;
}

/* The deletion of a guest only warns about a disk on a storage that is away. */
static enum atl_code remove_with_disks(struct atl_oneshot *call,
                                       const Atoll__Cluster__V1__GetStatusReply *status,
                                       const Atoll__Cluster__V1__ProofStep *step, uint32_t vmid,
                                       struct atl_error *err)
{
    struct atl_guest_ref other = {.vmid = vmid};
    struct atl_file file;
    ATL_TRY(node_proof_remove_guest(call, vmid, err));
    ATL_TRY(find_guest(call, &other, &file, err));
    if (step == NULL || step->storage == NULL || other.node != NULL)
        return ATL_OK;

    const char *const nodes[] = {step->node, step->target};
    for (size_t i = 0; i < ATL_COUNT(nodes); i++)
        if (nodes[i] != NULL && find_node(status, nodes[i]) != NULL)
            ATL_TRY(remove_volumes(call, &(const struct place){nodes[i], step->storage, NULL}, vmid, err));

    /* Any disabled storage would keep the id reserved. */
    ATL_TRY(atl_oneshot_read(call, atl_retired_path(vmid, call->arena), &file, err));
    return atl_oneshot_is_absent(&file) ? ATL_OK : atl_oneshot_write(call, &file, NULL, err);
}

/* The backups go before their guest, or its id would be recorded as one with remains. */
enum atl_code node_proof_remove_all(struct atl_oneshot *call,
                                    const Atoll__Cluster__V1__ProofLeftovers *leftovers,
                                    struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    const Atoll__Cluster__V1__ProofStep *step = leftovers->step;
    ATL_TRY(node_read_status(call, &status, err));
    const bool has_node = step != NULL && find_node(status, step->node) != NULL;
    struct atl_error cause = {0};
    const enum atl_code code = remove_with_disks(call, status, step, leftovers->vmid + 1, &cause);
    if (has_node && step->backup != NULL)
        ATL_TRY(remove_volumes(call, &(const struct place){step->node, step->backup, "backup"},
                               leftovers->vmid, err));
    ATL_TRY(remove_with_disks(call, status, step, leftovers->vmid, err));
    if (code != ATL_OK)
        return atl_fail_from(err, &cause, "%s", cause.text);
    return has_node ? restore_node(call, step, leftovers->vmid, err) : ATL_OK;
}

enum atl_code node_proof_read_result(struct atl_oneshot *call, struct atl_file *ret_file,
                                     Atoll__Cluster__V1__Proof **ret_result, struct atl_error *err)
{
    ATL_TRY(atl_oneshot_read(call, NODE_PROOF_PATH, ret_file, err));
    Atoll__Cluster__V1__Proof *result =
        (void *)atl_unpack(&atl_msg_cluster_v1_Proof, ret_file->bytes, ret_file->size, call->arena);
    *ret_result = result ?: pb_cluster_proof_new(call->arena);
    pb_cluster_proof_set_state(*ret_result, (*ret_result)->state ?: "none");
    return ATL_OK;
}

/* --- after the end of the test's task --- */

static bool falls_to_this_node(struct atl_oneshot *call, const Atoll__Cluster__V1__GetStatusReply *status,
                               const char *owner)
{
    const struct atl_list online = node_list_online(status, call->arena);
    return atl_list_has(&online, owner) ? strcmp(owner, call->node) == 0
                                        : atl_node_leads(call->node, &online);
}

/* Keeps the files that this node must work on. */
static enum atl_code list_own_files(struct atl_oneshot *call, struct atl_file **ret_files, size_t *ret_count,
                                    struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, NODE_PROOF_LEFTOVERS, ret_files, &count, err));
    *ret_count = 0;
    if (count > 0)
        ATL_TRY(node_read_status(call, &status, err));
    for (size_t i = 0; i < count; i++) {
        const struct atl_file *file = &(*ret_files)[i];
        const Atoll__Cluster__V1__ProofLeftovers *leftovers = (const void *)atl_unpack(
            &atl_msg_cluster_v1_ProofLeftovers, file->bytes, file->size, call->arena);
        if (leftovers != NULL && falls_to_this_node(call, status, leftovers->node))
            (*ret_files)[(*ret_count)++] = *file;
    }
    return ATL_OK;
}

static enum atl_code check_leftovers(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                     struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(list_own_files(call, &files, &count, err));
    call->skips_task = count == 0 || node_lock(call, NODE_PROOF_LOCK, 0, &lock, NULL) != ATL_OK;
    return ATL_OK;
}

static enum atl_code mark_stopped(struct atl_oneshot *call, const char *upid, struct atl_error *err)
{
    struct atl_file file;
    Atoll__Cluster__V1__Proof *result = NULL;
    ATL_TRY(node_proof_read_result(call, &file, &result, err));
    if (strcmp(result->state, "running") != 0 || !atl_text_is(result->upid, upid))
        return ATL_OK;
    pb_cluster_proof_set_state(result, "stopped");
    pb_cluster_proof_set_ended(result, atl_clock_wall_seconds());
    return atl_oneshot_write_message(call, &file, &result->base, err);
}

/* At first, a task that the test has started may still hold the guest, so the removal gets several tries. */
static enum atl_code tidy_file(struct atl_oneshot *call, struct atl_file *file, struct atl_error *err)
{
    Atoll__Cluster__V1__ProofLeftovers *leftovers =
        (void *)atl_unpack(&atl_msg_cluster_v1_ProofLeftovers, file->bytes, file->size, call->arena);
    if (!leftovers->has_abandoned) /* the write also ends a test that only seemed dead, because its next one
                                      fails */
        pb_cluster_proof_leftovers_set_abandoned(leftovers, atl_clock_wall_seconds());
    ATL_TRY(atl_oneshot_write_message(call, file, &leftovers->base, err));
    ATL_TRY(mark_stopped(call, leftovers->upid, err));

    const bool is_last = atl_clock_wall_seconds() - leftovers->abandoned >= LATE_REQUEST_S;
    struct atl_wait wait = atl_task_wait(call->task, (is_last ? 5 : 45) * ATL_SECOND, 3 * ATL_SECOND);
    enum atl_code code = ATL_OK;
    do
        code = node_proof_remove_all(call, leftovers, err);
    while (code != ATL_OK && atl_wait_pause(&wait));
    if (code != ATL_OK)
        return code;
    atl_task_log(call->task, "the configured storages hold nothing of the guests %" PRIu32 " and %" PRIu32,
                 leftovers->vmid, leftovers->vmid + 1);
    return is_last ? atl_oneshot_write(call, file, NULL, err) : ATL_OK;
}

static enum atl_code remove_leftovers(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                      struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct atl_file *files = NULL;
    size_t count = 0;
    if (node_lock(call, NODE_PROOF_LOCK, ATL_SECOND, &lock, NULL) != ATL_OK)
        return ATL_OK; /* a test runs, or another clean-up */
    ATL_TRY(list_own_files(call, &files, &count, err));

    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < count; i++) {
        struct atl_error cause = {0};
        if (tidy_file(call, &files[i], &cause) != ATL_OK)
            code = atl_fail_from(err, &cause, "cannot remove the rest of a test yet: %s", cause.text);
    }
    return code;
}

ATL_ONESHOT(cluster_v1_Proofs_Tidy) = {.answer = check_leftovers, .work = remove_leftovers};
