/* Runs the hook script of a guest; see hook.h. */
#include "guest/hook.h"

#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/check.h"
#include "io/process.h"
#include "pure/base/text.h"

constexpr int OUTPUT_MAX = 64 << 10;
constexpr atl_ns HOOK_TIMEOUT = 40 * ATL_SECOND;

bool compute_is_snippet(const char *volid)
{
    const char *colon = strchr(volid, ':');
    return colon != NULL && atl_text_begins(colon + 1, "snippets/");
}

enum atl_code compute_guest_find_snippet(struct compute_guest_task *guest, const char *volid,
                                         const char **ret_path, struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    if (!compute_is_snippet(volid))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a snippet; write STORAGE:snippets/NAME",
                        volid);
    request.volid = atl_arena_strdup(guest->arena, volid);
    ATL_TRY(atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_Path, &request.base, 0, guest->arena,
                          &output, err));
    *ret_path = ((const Atoll__Storage__V1__VolumeInfo *)output)->path;
    return ATL_OK;
}

struct check_op { /* in the request's arena */
    struct atl_request *request;
    void (*then)(void *user);
    void *user;
};

static void refuse_hookscript(struct atl_request *request, enum atl_code code, const char *text)
{
    struct atl_errors *errors = atl_arena_new(atl_request_arena(request), struct atl_errors);
    struct atl_error error = {0};
    bool is_invalid = code == ATL_E_INVALID || code == ATL_E_ABSENT;
    atl_errors_add(errors, "hookscript", "%s", text);
    (void)atl_fail(&error, is_invalid ? ATL_E_INVALID : code, "hookscript", "hookscript: %s", text);
    atl_request_fail(request, &error, is_invalid ? errors : NULL);
}

static void on_snippet(const struct atl_reply *reply, void *user)
{
    const struct check_op *op = user;
    if (reply->code == ATL_OK)
        op->then(op->user);
    else
        refuse_hookscript(op->request, reply->code, reply->error.text);
}

void compute_guest_check_hookscript(const struct compute_agent *compute, struct atl_request *request,
                                    const char *present, const char *wanted, void (*then)(void *user),
                                    void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (wanted == NULL || (present != NULL && strcmp(present, wanted) == 0)) {
        then(user);
        return;
    }
    if (!compute_is_snippet(wanted)) {
        refuse_hookscript(
            request, ATL_E_INVALID,
            atl_arena_format(arena, "'%s' is not a snippet; write STORAGE:snippets/NAME", wanted));
        return;
    }
    struct check_op *op = atl_arena_new(arena, struct check_op);
    *op = (struct check_op){.request = request, .then = then, .user = user};
    auto path = pb_storage_path_request();
    pb_storage_path_request_copy_volid(&path, arena, wanted);
    (void)atl_bus_call(compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base,
                       &(const struct atl_call_options){.deadline = 10 * ATL_SECOND}, on_snippet, op);
}

void compute_log_output(struct atl_task *task, const char *prefix, const struct atl_buf *output)
{
    for (const char *at = output->data; at != NULL && *at != '\0';) {
        size_t length = strcspn(at, "\n");
        atl_task_log(task, "%s%.*s", prefix, (int)length, at);
        at += length + (at[length] == '\n');
    }
}

static enum atl_code run_script(struct compute_guest_task *guest, const char *volid, const char *phase,
                                struct atl_error *err)
{
    const char *path = "";
    ATL_TRY(compute_guest_find_snippet(guest, volid, &path, err));
    if (access(path, X_OK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' is not executable", volid);
    if (guest->check != NULL)
        return ATL_OK;
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    const char *const argv[] = {path, atl_arena_format(guest->arena, "%" PRIu32, guest->vmid), phase, NULL};
    const struct atl_process_options options = {.argv = argv, .capture = OUTPUT_MAX, .timeout = HOOK_TIMEOUT};
    enum atl_code code = compute_guest_renew_lock(guest, err);
    if (code == ATL_OK)
        code = atl_process_run(&options, &output, &errors, err);
    compute_log_output(guest->task, "hookscript: ", &output);
    compute_log_output(guest->task, "hookscript: ", &errors);
    return code == ATL_OK ? compute_guest_renew_lock(guest, err) : code;
}

enum atl_code compute_guest_run_hook(struct compute_guest_task *guest, const char *volid,
                                     enum compute_hook_phase phase, struct atl_error *err)
{
    static const char *const names[] = {"pre-start", "post-start", "pre-stop", "post-stop"};
    struct atl_error error = {0};
    if (compute_guest_assumes(guest, "hookscript"))
        return ATL_OK;
    enum atl_code code = volid != NULL ? run_script(guest, volid, names[phase], &error) : ATL_OK;
    if (code == ATL_OK)
        return ATL_OK;
    if (phase == COMPUTE_PRE_START)
        return atl_fail(err, code, "hookscript", "hookscript error for %" PRIu32 " on %s: %s", guest->vmid,
                        names[phase], error.text);
    atl_task_warn(guest->task, "hookscript error for %" PRIu32 " on %s: %s", guest->vmid, names[phase],
                  error.text);
    return ATL_OK;
}
