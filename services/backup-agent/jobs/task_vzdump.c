/* The task vzdump: has compute-agent back up each guest, runs the hook phases, and annotates and prunes. */
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "atoll/backup/v1/assist.msg.h"
#include "atoll/backup/v1/guest.msg.h"
#include "atoll/backup/v1/place.msg.h"
#include "atoll/changes/v1/changes.msg.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "core/jobs/settings.h"
#include "jobs/jobs.h"
#include "jobs/run.h"
#include "pure/storage/archive_name.h"
#include "task/undone.h"

constexpr int RETENTION_MEMORY_S = 30 * 86400;

/* The backup of one guest. For the phases of the job, it has only `run` and `place`. */
struct dump {
    struct backup_run *run;
    Atoll__Backup__V1__GuestBackup *request;
    const Atoll__Backup__V1__BackupPlace *place; /* NULL: not known yet */
};

static void add_variable(Atoll__Backup__V1__Hook *hook, const char *name, const char *value,
                         struct atl_arena *arena)
{
    if (value != NULL)
        pb_backup_hook_add_environment(hook, arena, NULL, atl_arena_format(arena, "%s=%s", name, value));
}

static Atoll__Backup__V1__Hook *build_hook(const struct dump *dump)
{
    struct backup_run *run = dump->run;
    struct atl_arena *arena = &run->turn_arena;
    auto hook = pb_backup_hook_new(arena);
    const char *path = dump->place != NULL ? dump->place->path : NULL;
    const char *file = path != NULL ? strrchr(path, '/') : NULL;
    struct atl_archive_name name;
    hook->script = run->options->script;
    add_variable(hook, "STOREID", run->options->storage, arena);
    add_variable(hook, "DUMPDIR",
                 file != NULL ? atl_arena_strndup(arena, path, (size_t)(file - path)) : run->options->dumpdir,
                 arena);
    if (dump->request == NULL)
        return hook;
    add_variable(hook, "VMTYPE", run->guest.kind, arena);
    add_variable(hook, "HOSTNAME", run->name, arena);
    if (dump->place == NULL || run->spec->pipe)
        return hook;
    add_variable(hook, "TARGET", path ?: dump->place->volid, arena);
    if (file != NULL && atl_archive_name_parse(file + 1, &name))
        add_variable(
            hook, "LOGFILE",
            atl_arena_format(arena, "%.*s.log", (int)((size_t)(file + 1 - path) + name.stem_length), path),
            arena);
    return hook;
}

static enum atl_code run_phase(const struct dump *dump, const char *phase, struct atl_error *err)
{
    auto request = pb_backup_hook_request();
    if (dump->run->options->script == NULL)
        return ATL_OK;
    request.hook = build_hook(dump);
    pb_backup_hook_request_set_phase(&request, phase);
    pb_backup_hook_request_set_user(&request, atl_task_parts(dump->run->task)->user);
    if (dump->request != NULL) {
        request.mode = dump->request->mode;
        pb_backup_hook_request_set_vmid(&request, dump->request->vmid);
    }
    if (strstr(phase, "-init") != NULL || strstr(phase, "-start") != NULL)
        return backup_run_work(dump->run, &atl_rpc_backup_v1_GuestBackups_RunHook, &request.base, err);
    return backup_run_task(dump->run, &atl_rpc_backup_v1_GuestBackups_RunHook, &request.base, err);
}

/* For a late phase: its failure does not change the result. */
static void run_last_phase(const struct dump *dump, const char *phase)
{
    struct atl_error error = {0};
    if (run_phase(dump, phase, &error) != ATL_OK)
        backup_run_log(dump->run, "WARN", "%s", error.text);
}

static enum atl_code plan_place(struct dump *dump, const char *kind,
                                const Atoll__Backup__V1__GuestBackup *backup, struct atl_error *err)
{
    struct atl_arena *arena = &dump->run->turn_arena;
    auto request = pb_backup_plan_request();
    const void *output = NULL;
    if (backup->storage == NULL) {
        auto place = pb_backup_backup_place_new(arena);
        struct tm local = {0};
        time_t when = (time_t)backup->time;
        (void)localtime_r(&when, &local);
        place->volid = place->path =
            atl_arena_format(arena, "%s/%s", backup->dumpdir,
                             atl_archive_name_build(kind, backup->vmid, &local, backup->compress, arena));
        dump->place = place;
        return ATL_OK;
    }
    request.storage = backup->storage;
    pb_backup_plan_request_set_kind(&request, kind);
    request.vmid = backup->vmid;
    request.time = backup->time;
    request.compress = backup->compress;
    enum atl_code code =
        backup_run_call(dump->run, &atl_rpc_backup_v1_BackupPlaces_Plan, &request.base, &output, err);
    dump->place = output;
    return code;
}

/* A node outside a cluster has only the row of the node. */
static enum atl_code read_cluster_name(struct backup_run *run, const char **ret_name, struct atl_error *err)
{
    auto request = pb_cluster_get_status_request();
    const void *output = NULL;
    ATL_TRY(backup_run_call(run, &atl_rpc_cluster_v1_Cluster_GetStatus, &request.base, &output, err));
    const Atoll__Cluster__V1__GetStatusReply *reply = output;
    if (reply->n_entry > 0 && strcmp(reply->entry[0]->type, "cluster") == 0)
        *ret_name = reply->entry[0]->name;
    return ATL_OK;
}

static enum atl_code annotate(const struct dump *dump, struct atl_error *err)
{
    struct backup_run *run = dump->run;
    const char *template = run->options->notes_template;
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    auto request = pb_backup_annotate_request();
    struct atl_param variables[] = {
        {"cluster", "standalone node"},
        {"guestname", run->name},
        {"node", run->guest.node},
        {"vmid", atl_arena_format(&run->turn_arena, "%" PRIu32, run->guest.vmid)}};
    enum atl_code code = ATL_OK;
    if (run->options->storage == NULL || (template == NULL && !run->options->protected_))
        return ATL_OK;
    if (template != NULL && strstr(template, "{{cluster}}") != NULL)
        code = read_cluster_name(run, &variables[0].value, err);
    if (code == ATL_OK && template != NULL)
        code = backup_notes_expand(template, variables, ATL_COUNT(variables), &notes, err);
    if (code != ATL_OK)
        backup_run_log(run, "WARN", "the backup has no notes: %s", err->text);
    request.volid = dump->place->volid;
    request.notes = code == ATL_OK ? notes.data : NULL;
    request.has_protected_ = request.protected_ = run->options->protected_;
    pb_backup_annotate_request_set_limited(&request, run->spec->limited);
    return backup_run_call(run, &atl_rpc_backup_v1_BackupPlaces_Annotate, &request.base, NULL, err);
}

static Atoll__Backup__V1__FinishFolderRequest folder_request(const struct dump *dump)
{
    auto request = pb_backup_finish_folder_request();
    request.backup = dump->request;
    pb_backup_finish_folder_request_set_kind(&request, dump->run->guest.kind);
    return request;
}

/* Returns the time of the object's last recent change of `prune-backups`, or -1. An unread record counts as a
 * change. */
static int64_t find_retention_change(struct backup_run *run, const char *kind, const char *name)
{
    const int64_t now = atl_clock_wall_seconds();
    auto request = pb_changes_find_setting_request();
    const void *output = NULL;
    struct atl_error error = {};
    request.object = atl_arena_format(&run->turn_arena, "%s/%s", kind, name);
    request.since = now - RETENTION_MEMORY_S;
    pb_changes_find_setting_request_set_key(&request, "prune-backups");
    if (backup_run_call(run, &atl_rpc_changes_v1_Changes_FindSetting, &request.base, &output, &error) !=
        ATL_OK) {
        backup_run_log(run, "INFO",
                       "pruned backups go into the bin, because the record of changes cannot be read: %s",
                       error.text);
        return now;
    }
    const Atoll__Changes__V1__FindSettingReply *found = output;
    return found->has_time ? found->time : -1;
}

static int64_t read_retention_change(struct backup_run *run)
{
    if (run->retention_changed == 0) {
        const int64_t of_storage = find_retention_change(run, "storage", run->options->storage);
        const int64_t of_job =
            run->spec->job != NULL ? find_retention_change(run, "job", run->spec->job) : -1;
        run->retention_changed = of_job > of_storage ? of_job : of_storage;
    }
    return run->retention_changed;
}

static enum atl_code prune(const struct dump *dump, struct atl_error *err)
{
    struct backup_run *run = dump->run;
    char *retention = backup_settings_retention(run->spec->settings, &run->turn_arena);
    auto request = pb_backup_prune_guest_request();
    const void *output = NULL;
    if (!run->options->remove || run->spec->pipe || (run->options->storage == NULL && retention == NULL))
        return ATL_OK;
    if (run->options->storage == NULL) {
        Atoll__Backup__V1__FinishFolderRequest folder = folder_request(dump);
        folder.retention = retention;
        return backup_run_task(run, &atl_rpc_backup_v1_JobAssist_FinishFolder, &folder.base, err);
    }
    request.storage = run->options->storage;
    pb_backup_prune_guest_request_set_kind(&request, run->guest.kind);
    request.vmid = run->guest.vmid;
    request.retention = retention;
    pb_backup_prune_guest_request_set_retention_changed(&request, read_retention_change(run));
    ATL_TRY(backup_run_call(run, &atl_rpc_backup_v1_BackupPlaces_PruneGuest, &request.base, &output, err));
    const Atoll__Backup__V1__ListBackupsReply *removed = output;
    for (size_t i = 0; i < removed->n_backup; i++)
        backup_run_log(run, "INFO", "pruned %s", removed->backup[i]->volid);
    for (size_t i = 0; i < removed->n_refusal; i++)
        backup_run_log(run, "WARN", "%s", removed->refusal[i]);
    return ATL_OK;
}

static enum atl_code store_log(const struct dump *dump, struct atl_error *err)
{
    struct backup_run *run = dump->run;
    if (run->options->storage == NULL) {
        Atoll__Backup__V1__FinishFolderRequest folder = folder_request(dump);
        pb_backup_finish_folder_request_set_log(&folder, run->log.data, run->log.length);
        return backup_run_task(run, &atl_rpc_backup_v1_JobAssist_FinishFolder, &folder.base, err);
    }
    auto request = pb_backup_annotate_request();
    request.volid = dump->place->volid;
    pb_backup_annotate_request_set_log(&request, run->log.data, run->log.length);
    return backup_run_call(run, &atl_rpc_backup_v1_BackupPlaces_Annotate, &request.base, NULL, err);
}

/* The task of another node may be backing up the same guest, because clients send one request to all nodes.
 */
static enum atl_code run_backup(struct dump *dump, struct atl_error *err)
{
    struct backup_run *run = dump->run;
    for (atl_ns deadline = 0;;) {
        dump->request->hook = run->options->script != NULL ? build_hook(dump) : NULL;
        const enum atl_code code =
            backup_run_work(run, &atl_rpc_backup_v1_GuestBackups_Start, &dump->request->base, err);
        if (code != ATL_E_CONFLICT)
            return code;
        ATL_TRY(backup_run_await_guest(run, &deadline, err));
        dump->request->time = atl_clock_wall_seconds();
        ATL_TRY(plan_place(dump, run->guest.kind, dump->request, err));
    }
}

/* The new backup stays if a later step fails, but then no older one is pruned. */
static enum atl_code write_backup(struct dump *dump, struct atl_error *err)
{
    struct backup_run *run = dump->run;
    struct atl_error cause = {0};
    ATL_TRY(plan_place(dump, run->guest.kind, dump->request, err));
    ATL_TRY(run_phase(dump, "backup-start", err));
    if (atl_task_stopped(run->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    ATL_TRY(run_backup(dump, err));
    if (annotate(dump, &cause) != ATL_OK)
        return atl_fail(err, cause.code, NULL,
                        "the backup exists, but its notes or protection are missing: %s", cause.text);
    if (prune(dump, &cause) != ATL_OK)
        return atl_fail(err, cause.code, NULL, "the backup exists, but pruning failed: %s", cause.text);
    return run_phase(dump, "backup-end", err);
}

static Atoll__Backup__V1__GuestBackup *build_request(struct backup_run *run, uint32_t vmid)
{
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    Atoll__Backup__V1__GuestBackup *request =
        backup_settings_request(run->spec->settings, cores > 0 ? (uint32_t)cores : 1, &run->turn_arena);
    request->vmid = vmid;
    request->time = atl_clock_wall_seconds();
    pb_backup_guest_backup_set_user(request, atl_task_parts(run->task)->user);
    request->has_pipe = request->pipe = run->spec->pipe;
    return request;
}

static void report_omissions(struct backup_run *run, struct atl_buf *result)
{
    const char *names = backup_guest_omissions(&run->guest, &run->turn_arena);
    if (names == NULL)
        return;
    backup_run_log(run, "WARN",
                   "the backup of guest %" PRIu32
                   " lacks the data of %s; give backup=0 to a mount of the host, "
                   "and attach or delete an unused volume",
                   run->guest.vmid, names);
    atl_task_mark_undone(run->task);
    atl_buf_printf(result, ", without %s", names);
}

static enum atl_code back_up_guest(struct backup_run *run, struct atl_buf *result, struct atl_error *err)
{
    uint32_t vmid = run->guest.vmid;
    struct dump dump = {.run = run, .request = build_request(run, vmid)};
    struct atl_error cause = {0};
    backup_run_log(run, "INFO", "Starting Backup of VM %" PRIu32 " (%s)", vmid, run->guest.kind);
    backup_run_log_time(run, "Backup started", dump.request->time);
    enum atl_code code = write_backup(&dump, err);
    int64_t seconds = atl_clock_wall_seconds() - dump.request->time;
    if (code == ATL_OK) {
        backup_run_log(run, "INFO",
                       "Finished Backup of VM %" PRIu32 " (%02" PRId64 ":%02" PRId64 ":%02" PRId64 ")", vmid,
                       seconds / 3600, seconds / 60 % 60, seconds % 60);
        backup_run_log_time(run, "Backup finished", dump.request->time + seconds);
        atl_buf_printf(result, "OK after %" PRId64 " s: %s", seconds, dump.place->volid);
        report_omissions(run, result);
    } else {
        backup_run_log_failure(run, vmid, err);
        run_last_phase(&dump, "backup-abort");
    }
    if (dump.place != NULL && !run->spec->pipe && store_log(&dump, &cause) != ATL_OK && code == ATL_OK)
        backup_run_log(run, "WARN", "cannot store the log: %s", cause.text);
    run_last_phase(&dump, "log-end");
    /* The time is part of the name, so the guest's next backup must not begin in the same second. */
    while (run->done + 1 == run->spec->n_vmid && atl_clock_wall_seconds() == dump.request->time)
        (void)atl_loop_wait(atl_task_loop(run->task), NULL, 20 * ATL_MS);
    return code;
}

static enum atl_code report_claims_on(struct backup_run *run, const char *storage, struct atl_error *err)
{
    auto content = pb_storage_list_content_request();
    auto list = pb_store_list_request();
    const void *output = NULL;
    pb_storage_list_content_request_set_node(&content, atl_task_node(run->task));
    pb_storage_list_content_request_set_storage(&content, storage);
    ATL_TRY(backup_run_call(run, &atl_rpc_storage_v1_Storage_ListContent, &content.base, &output, err));
    const Atoll__Storage__V1__ListContentReply *volumes = output;

    pb_store_list_request_add_prefix(&list, &run->turn_arena, NULL,
                                     atl_arena_strdup(&run->turn_arena, "nodes/*/qemu-server/"));
    ATL_TRY(backup_run_call(run, &atl_rpc_store_v1_Store_List, &list.base, &output, err));
    const struct backup_guests guests = backup_run_guests_of(output, &run->turn_arena);
    for (size_t i = 0; i < volumes->n_entry; i++) {
        const char *volid = volumes->entry[i]->volid ?: "";
        if (!backup_is_lone_claim(&guests, volid))
            continue;
        backup_run_log(run, "WARN", "the persistent volume '%s' has no new backup, because no VM has it",
                       volid);
        atl_task_mark_undone(run->task);
        atl_buf_printf(&run->summary, "not attached, and not backed up: %s\n", volid);
    }
    return ATL_OK;
}

/* Warns of the persistent volumes of Kubernetes that no pod uses. */
static void report_lone_claims(struct backup_run *run)
{
    for (size_t i = 0; i < run->spec->n_claim_storage; i++) {
        struct atl_error error = {0};
        if (report_claims_on(run, run->spec->claim_storage[i], &error) == ATL_OK)
            continue;
        backup_run_log(run, "WARN", "cannot check that the persistent volumes on '%s' have a backup: %s",
                       run->spec->claim_storage[i], error.text);
        atl_task_mark_undone(run->task);
    }
}

/* Hook scripts get the folder of the storage in the phases after job-init. */
static enum atl_code run_job_phase(struct backup_run *run, const char *phase, struct atl_error *err)
{
    struct dump dump = {.run = run};
    if (run->options->script != NULL && strcmp(phase, "job-init") != 0 &&
        plan_place(&dump, "qemu", build_request(run, run->spec->vmid[0]), NULL) != ATL_OK)
        dump.place = NULL; /* the turn of each guest reports the cause */
    return run_phase(&dump, phase, err);
}

static enum atl_code run_job(struct backup_run *run, struct atl_error *err)
{
    struct atl_error cause = {0};
    ATL_TRY(backup_run_lock(run, err));
    report_lone_claims(run);
    if (run->spec->n_vmid == 0)
        return ATL_OK;
    enum atl_code code = run_job_phase(run, "job-init", err);
    if (code == ATL_OK)
        code = run_job_phase(run, "job-start", err);
    if (code == ATL_OK)
        code = backup_run_each(run, back_up_guest, err);
    if (code == ATL_OK)
        return run_job_phase(run, "job-end", err);
    if (run_job_phase(run, "job-abort", &cause) != ATL_OK)
        backup_run_log(run, "WARN", "%s", cause.text);
    return code;
}

/* Monitors expect the form of a command. */
static void log_job(struct backup_run *run)
{
    const char *storage = run->options->storage;
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    for (size_t i = 0; i < run->spec->n_vmid; i++)
        atl_buf_printf(&words, " %" PRIu32, run->spec->vmid[i]);
    atl_buf_printf(&words, " --mode %s --%s %s", run->options->mode, storage != NULL ? "storage" : "dumpdir",
                   storage ?: run->options->dumpdir);
    if (run->spec->job != NULL)
        atl_buf_printf(&words, " --job-id %s", run->spec->job);
    backup_run_log(run, "INFO", "starting new backup job: vzdump%s", words.data);
    if (run->spec->n_vmid == 0)
        backup_run_log(run, "INFO", "0 selected: this node has no guest to back up");
}

enum atl_code backup_task_vzdump(struct atl_task *task, struct atl_error *err)
{
    ATL_CLEANUP(backup_run_done) struct backup_run run;
    ATL_TRY(backup_run_init(&run, task, err));
    run.title = "Backup";
    run.queue_name = "vzdump";
    log_job(&run);
    return backup_run_finish(&run, run_job(&run, err), err);
}
