/* Writes known bytes in a guest, and compares them after each operation that copies or moves its disks. */
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/guest/v1/snapshot.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/volumes.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "proof/proof.h"

#define SNAPSHOT "proof"

struct trial {
    struct node_proof *proof;
    struct atl_oneshot *call;
    const Atoll__Cluster__V1__ProofStep *step;
    struct atl_guest_ref guest;
    struct atl_guest_ref copy;
    const char *known; /* the sums of its bytes */
};

/* Runs an operation, and compares the bytes of the guest that results from it. */
static bool try_operation(struct trial *trial, const char *name,
                          enum atl_code (*run)(struct trial *, struct atl_error *),
                          const struct atl_guest_ref *result)
{
    struct atl_error error = {0};
    const atl_ns began = atl_clock_monotonic();
    const enum atl_code code = run(trial, &error);
    if (code != ATL_OK || result == NULL)
        return node_proof_report_outcome(trial->proof, name, began, code, &error);
    return node_proof_report_bytes(trial->proof, name, began, result, trial->known);
}

static void skip_operation(struct trial *trial, const char *name, const char *finding)
{
    node_proof_report(trial->proof, node_proof_check(trial->proof, name), finding, NULL);
}

static enum atl_code create_guest(struct trial *trial, struct atl_error *err)
{
    ATL_TRY(node_proof_create_guest(trial->proof, &trial->guest, NULL, err));
    return node_proof_start_guest(trial->call, &trial->guest, err);
}

static enum atl_code write_bytes(struct trial *trial, struct atl_error *err)
{
    return node_proof_run_script(trial->call, &trial->guest, NODE_PROOF_WRITE, &trial->known, err);
}

/* Other bytes replace the known ones afterwards, so that only a rollback can bring those back. */
static enum atl_code take_snapshot(struct trial *trial, struct atl_error *err)
{
    struct atl_oneshot *call = trial->call;
    if (trial->guest.is_container) {
        Atoll__Lxc__V1__CreateSnapshotRequest *request =
            ATL_GUEST_REQUEST(lxc_create_snapshot_request, node_client(call), trial->guest);
        pb_lxc_create_snapshot_request_set_snapname(request, SNAPSHOT);
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(lxc_v1_LxcVolumes_CreateSnapshot, request), err));
    } else {
        Atoll__Qemu__V1__SnapshotRequest *request =
            ATL_GUEST_REQUEST(qemu_snapshot_request, node_client(call), trial->guest);
        pb_qemu_snapshot_request_set_snapname(request, SNAPSHOT);
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(qemu_v1_Snapshots_Snapshot, request), err));
    }
    return write_bytes(trial, err);
}

static enum atl_code roll_back(struct trial *trial, struct atl_error *err)
{
    struct atl_oneshot *call = trial->call;
    const struct atl_guest_ref *guest = &trial->guest;
    Atoll__Guest__V1__RollbackRequest *rollback =
        ATL_GUEST_REQUEST(guest_rollback_request, node_client(call), *guest);
    Atoll__Guest__V1__DeleteSnapshotRequest *removal =
        ATL_GUEST_REQUEST(guest_delete_snapshot_request, node_client(call), *guest);
    pb_guest_rollback_request_set_snapname(rollback, SNAPSHOT);
    pb_guest_rollback_request_set_for_good(rollback, true);
    pb_guest_delete_snapshot_request_set_snapname(removal, SNAPSHOT);
    if (guest->is_container) {
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(lxc_v1_LxcVolumes_Rollback, rollback), err));
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(lxc_v1_LxcVolumes_DeleteSnapshot, removal), err));
    } else {
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(qemu_v1_Snapshots_Rollback, rollback), err));
        ATL_TRY(node_proof_run_task(call, ATL_REQUEST(qemu_v1_Snapshots_DeleteSnapshot, removal), err));
    }
    return node_proof_start_guest(call, guest, err);
}

static bool try_snapshot(struct trial *trial)
{
    const char *first = trial->known;
    if (!trial->step->snapshots) {
        skip_operation(trial, "snapshot", "no-snapshots");
        return true;
    }
    if (!try_operation(trial, "snapshot", take_snapshot, &trial->guest))
        return false;
    trial->known = first;
    return try_operation(trial, "rollback", roll_back, &trial->guest);
}

/* A container must be stopped for a clone without a snapshot. */
static enum atl_code clone_guest(struct trial *trial, struct atl_error *err)
{
    struct atl_oneshot *call = trial->call;
    const struct atl_guest_ref *guest = &trial->guest;
    if (guest->is_container)
        ATL_TRY(node_proof_stop_guest(call, guest, err));
    const struct atl_guest_clone clone = {.vmid = trial->copy.vmid,
                                          .description = node_proof_description(call, trial->copy.vmid),
                                          .is_full = true};
    const char *upid = NULL;
    const enum atl_code code = atl_guest_clone(node_client(call), *guest, clone, &upid, err)
                                   ?: node_proof_await_task(call, upid, err);
    if (guest->is_container)
        ATL_TRY(node_proof_start_guest(call, guest, code == ATL_OK ? err : NULL));
    return code != ATL_OK ? code : node_proof_start_guest(call, &trial->copy, err);
}

/* It sends no report, prunes nothing, and does not wait long behind another backup. */
static enum atl_code back_up(struct trial *trial, struct atl_error *err)
{
    auto options = pb_backup_vzdump_options();
    options.vmid = atl_arena_format(trial->call->arena, "%" PRIu32, trial->guest.vmid);
    options.storage = trial->step->backup;
    pb_backup_vzdump_options_set_mode(&options, "snapshot");
    pb_backup_vzdump_options_set_compress(&options, "zstd");
    pb_backup_vzdump_options_set_remove(&options, false);
    pb_backup_vzdump_options_set_protected(&options, false);
    pb_backup_vzdump_options_set_lockwait(&options, 5);
    pb_backup_vzdump_options_set_notification_mode(&options, "legacy-sendmail");
    pb_backup_vzdump_options_set_mailnotification(&options, "failure");
    pb_backup_vzdump_options_set_notes_template(&options,
                                                node_proof_description(trial->call, trial->guest.vmid));

    auto request = pb_backup_vzdump_request();
    pb_backup_vzdump_request_set_node(&request, trial->guest.node);
    request.settings = pb_backup_vzdump_settings_new(trial->call->arena);
    request.settings->options = &options;
    return node_proof_run_task(trial->call, ATL_REQUEST(backup_v1_Vzdump_CreateBackup, &request), err);
}

static enum atl_code create_copy(struct trial *trial, char *volid, struct atl_error *err)
{
    struct atl_oneshot *call = trial->call;
    const char *description = node_proof_description(call, trial->copy.vmid);
    if (trial->copy.is_container) {
        Atoll__Lxc__V1__CreateRequest *request =
            ATL_GUEST_REQUEST(lxc_create_request, node_client(call), trial->copy);
        request->ostemplate = volid;
        request->storage = trial->step->storage;
        request->config = pb_lxc_config_new(call->arena);
        pb_lxc_config_set_description(request->config, description);
        pb_lxc_create_request_set_restore(request, true);
        return node_proof_run_task(call, ATL_REQUEST(lxc_v1_Lxc_Create, request), err);
    }
    Atoll__Qemu__V1__CreateRequest *request =
        ATL_GUEST_REQUEST(qemu_create_request, node_client(call), trial->copy);
    request->archive = volid;
    request->storage = trial->step->storage;
    request->config = pb_qemu_config_new(call->arena);
    pb_qemu_config_set_description(request->config, description);
    return node_proof_run_task(call, ATL_REQUEST(qemu_v1_Qemu_Create, request), err);
}

static enum atl_code restore(struct trial *trial, struct atl_error *err)
{
    struct atl_oneshot *call = trial->call;
    const struct atl_guest_ref *copy = &trial->copy;
    ATL_TRY(node_proof_remove_guest(call, copy->vmid, err));

    const Atoll__Storage__V1__ListContentReply *backups = NULL;
    Atoll__Storage__V1__ListContentRequest *query =
        ATL_GUEST_REQUEST(storage_list_content_request, node_client(call), trial->guest);
    query->storage = trial->step->backup;
    pb_storage_list_content_request_set_content(query, "backup");
    pb_storage_list_content_request_set_latest(query, true);
    ATL_TRY(ATL_CALL(node_client(call), storage_v1_Storage_ListContent, query, &backups, err));
    if (backups->n_entry == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "storage %s does not list the backup", trial->step->backup);

    ATL_TRY(create_copy(trial, backups->entry[0]->volid, err));
    return node_proof_start_guest(call, copy, err);
}

static enum atl_code move_guest(struct trial *trial, struct atl_error *err)
{
    struct atl_guest_ref *guest = &trial->guest;
    ATL_TRY(node_proof_remove_guest(trial->call, trial->copy.vmid, err));
    if (guest->is_container) {
        Atoll__Lxc__V1__MigrateRequest *request =
            ATL_GUEST_REQUEST(lxc_migrate_request, node_client(trial->call), *guest);
        request->target = trial->step->target;
        pb_lxc_migrate_request_set_restart(request, true);
        ATL_TRY(node_proof_run_task(trial->call, ATL_REQUEST(lxc_v1_Lxc_Migrate, request), err));
    } else {
        Atoll__Qemu__V1__MigrateRequest *request =
            ATL_GUEST_REQUEST(qemu_migrate_request, node_client(trial->call), *guest);
        request->target = trial->step->target;
        pb_qemu_migrate_request_set_online(request, true);
        pb_qemu_migrate_request_set_with_local_disks(request, true);
        ATL_TRY(node_proof_run_task(trial->call, ATL_REQUEST(qemu_v1_Qemu_Migrate, request), err));
    }
    guest->node = trial->step->target;
    return node_proof_wait_for_guest(trial->call, guest, err);
}

/* The check has the name of the source, but the cause often lies at the target. */
static enum atl_code migrate(struct trial *trial, struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code = move_guest(trial, &cause);
    return code == ATL_OK ? ATL_OK
                          : atl_fail(err, code, NULL, "to node %s: %s", trial->step->target, cause.text);
}

void node_proof_test_storage(struct node_proof *proof)
{
    const Atoll__Cluster__V1__ProofStep *step = proof->step;
    const bool is_vm = strcmp(step->guest, "vm") == 0;
    struct trial trial = {.proof = proof,
                          .call = proof->call,
                          .step = step,
                          .guest = {step->node, proof->vmid, !is_vm},
                          .copy = {step->node, proof->vmid + 1, !is_vm}};
    if (!try_operation(&trial, "create", create_guest, NULL))
        return;
    if (is_vm)
        node_proof_test_disk(proof, &trial.guest);
    /* The later operations need the guest with its known bytes, but not each other. */
    if (!try_operation(&trial, "write", write_bytes, &trial.guest) || !try_snapshot(&trial))
        return;

    (void)try_operation(&trial, "clone", clone_guest, &trial.copy);
    if (step->backup == NULL)
        skip_operation(&trial, "backup", "no-backup-storage");
    else if (try_operation(&trial, "backup", back_up, NULL))
        (void)try_operation(&trial, "restore", restore, &trial.copy);
    if (step->target == NULL)
        skip_operation(&trial, "migrate", "no-target");
    else
        (void)try_operation(&trial, "migrate", migrate, &trial.guest);
}
