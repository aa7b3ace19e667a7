/* Runs the hook script of a backup as root. backup-agent names the script, so this file does not trust it. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/guest.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/backup.h"
#include "guest/hook.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

constexpr int OUTPUT_MAX = 1 << 20;
constexpr int VARIABLES_MAX = 16;
constexpr atl_ns HOOK_TIMEOUT = 24 * 3600 * ATL_SECOND; /* a script may copy a whole archive */

/* Only root may be able to change the file and the folders above it. */
static enum atl_code check_owner(const char *path, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *part = atl_format("%s", path);
    for (bool is_folder = false; part[0] != '\0'; is_folder = true) {
        struct stat st;
        if (lstat(part, &st) != 0 || st.st_uid != 0 ||
            ((st.st_mode & (S_IWGRP | S_IWOTH)) != 0 && !(is_folder && (st.st_mode & S_ISVTX) != 0)))
            return atl_fail(err, ATL_E_DENIED, "script", "users other than root can change '%s'%s", part,
                            atl_text_ends(part, "/snippets") ? "; name the script as STORAGE:snippets/FILE"
                                                             : "");
        *strrchr(part, '/') = '\0';
    }
    return ATL_OK;
}

static enum atl_code find_script(struct atl_task *task, const char *script, struct atl_arena *arena,
                                 const char **ret_path, struct atl_error *err)
{
    if (script[0] == '/') {
        ATL_FREE_AT_EXIT char *real = realpath(script, NULL);
        if (real == NULL)
            return atl_fail(err, ATL_E_ABSENT, "script", "'%s' does not exist", script);
        *ret_path = atl_arena_strdup(arena, real);
        return check_owner(real, err);
    }
    if (!compute_is_snippet(script))
        return atl_fail(err, ATL_E_INVALID, "script", "'%s' is neither an absolute path nor a snippet",
                        script);
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    request.volid = atl_arena_strdup(arena, script);
    ATL_TRY(atl_task_call(task, &atl_rpc_storage_v1_Volumes_Path, &request.base, 0, arena, &output, err));
    *ret_path = ((const Atoll__Storage__V1__VolumeInfo *)output)->path;
    return ATL_OK;
}

static bool is_hook_variable(const char *entry)
{
    static const char *const names[] = {
        "STOREID=", "DUMPDIR=", "VMTYPE=", "HOSTNAME=", "TARGET=", "LOGFILE="};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strncmp(entry, names[i], strlen(names[i])) == 0)
            return true;
    return false;
}

static enum atl_code run_script(struct atl_task *task, const Atoll__Backup__V1__HookRequest *request,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = "";
    const char *env[VARIABLES_MAX + 1] = {0};
    size_t count = 0;
    ATL_TRY(find_script(task, request->hook->script, &arena, &path, err));
    if (access(path, X_OK) != 0)
        return atl_fail(err, ATL_E_STATE, "script", "'%s' is not executable", request->hook->script);
    for (size_t i = 0; i < request->hook->n_environment && count < VARIABLES_MAX; i++)
        if (is_hook_variable(request->hook->environment[i]))
            env[count++] = request->hook->environment[i];
    const char *const argv[] = {path, request->phase, request->mode,
                                atl_arena_format(&arena, "%" PRIu32, request->vmid), NULL};
    const struct atl_process_options options = {
        .argv = argv, .env = env, .capture = OUTPUT_MAX, .timeout = HOOK_TIMEOUT};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    enum atl_code code = atl_process_run(&options, &output, &errors, err);
    compute_log_output(task, "", &output);
    compute_log_output(task, "", &errors);
    return code;
}

static enum atl_code run_phase(struct atl_task *task, const Atoll__Backup__V1__HookRequest *request,
                               struct atl_error *err)
{
    struct atl_error cause = {0};
    enum atl_code code = run_script(task, request, &cause);
    if (code != ATL_OK)
        return atl_fail(err, code, "script", "the hook script failed in phase %s: %s", request->phase,
                        cause.text);
    return ATL_OK;
}

enum atl_code compute_backup_run_hook(struct atl_task *task, const Atoll__Backup__V1__GuestBackup *backup,
                                      const char *phase, struct atl_error *err)
{
    if (backup->hook == NULL)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *name = atl_format("%s", phase);
    auto request = pb_backup_hook_request();
    request.hook = backup->hook;
    request.phase = name;
    request.mode = backup->mode;
    request.vmid = backup->vmid;
    return run_phase(task, &request, err);
}

enum atl_code compute_backup_hook_task(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Backup__V1__HookRequest *request = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__backup__v1__hook_request, &request, err));
    return run_phase(task, request, err);
}
