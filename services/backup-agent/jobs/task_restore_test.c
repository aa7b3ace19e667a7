/* The task restoretest: has compute-agent restore and boot the newest backup of each guest. */
#include <string.h>

#include "atoll/backup/v1/assist.msg.h"
#include "atoll/backup/v1/place.msg.h"
#include "jobs/jobs.h"
#include "jobs/run.h"

static enum atl_code find_newest(struct backup_run *run, char **ret_volid, struct atl_error *err)
{
    auto request = pb_backup_list_backups_request();
    const void *output = NULL;
    request.storage = run->options->storage;
    pb_backup_list_backups_request_set_vmid(&request, run->guest.vmid);
    ATL_TRY(backup_run_call(run, &atl_rpc_backup_v1_BackupPlaces_ListBackups, &request.base, &output, err));
    const Atoll__Backup__V1__ListBackupsReply *reply = output;
    for (size_t i = 0; i < reply->n_backup; i++) {
        if (reply->backup[i]->kind != NULL && strcmp(reply->backup[i]->kind, run->guest.kind) == 0) {
            *ret_volid = reply->backup[i]->volid;
            return ATL_OK;
        }
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "storage '%s' has no backup of the guest", request.storage);
}

static enum atl_code test_guest(struct backup_run *run, struct atl_buf *result, struct atl_error *err)
{
    auto request = pb_backup_test_restore_request();
    pb_backup_test_restore_request_set_kind(&request, run->guest.kind);
    request.storage = run->spec->target_storage;
    request.timeout_seconds = run->spec->timeout_seconds;
    enum atl_code code = find_newest(run, &request.volid, err);
    if (code == ATL_OK) {
        backup_run_log(run, "INFO", "testing %s", request.volid);
        code = backup_run_work(run, &atl_rpc_backup_v1_JobAssist_TestRestore, &request.base, err);
    }
    if (code == ATL_OK)
        atl_buf_printf(result, "OK: %s", request.volid);
    else
        backup_run_log(run, "ERROR", "Test restore of VM %" PRIu32 " failed - %s", run->guest.vmid,
                       err->text);
    return code;
}

enum atl_code backup_task_restore_test(struct atl_task *task, struct atl_error *err)
{
    ATL_CLEANUP(backup_run_done) struct backup_run run;
    ATL_TRY(backup_run_init(&run, task, err));
    run.title = "Test restore";
    run.queue_name = "restoretest";
    enum atl_code code = backup_run_lock(&run, err);
    if (code == ATL_OK)
        code = backup_run_each(&run, test_guest, err);
    return backup_run_finish(&run, code, err);
}
