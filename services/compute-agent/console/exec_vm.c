/*
 * Runs the job of a session in a VM, through its agent. The agent takes the whole input before a program
 * starts, and returns the output after its end. Long input and archives pass through a temporary file of the
 * guest.
 */
#include <string.h>

#include "console/exec.h"
#include "drivers/driver.h"
#include "pure/formats/base64.h"
#include "tool/tool.h"
#include "vm/json.h"

constexpr int AGENT_TIMEOUT_S = 60;
constexpr size_t AGENT_INPUT_MAX = 96
                                   << 10; /* a command that is larger than a socket's buffer gets no answer */
constexpr int CLIENT_STEP_MS = 250;
constexpr int FIRST_STATUS_MS = 5;
constexpr int KILLED_EXIT_BASE = 128;
constexpr atl_ns INPUT_HINT_TIME = 3 * ATL_SECOND;

/* The scripts get the temporary file, the path in the guest, and "1" if a folder may be copied. */
static const char unpack_script[] = "[ \"$3\" = 1 ] || ! tar -tvf \"$1\" | grep -q ^d || { echo 'the source "
                                    "is a folder; copy it with -r' >&2; exit 1; }\n"
                                    "case $(tar -tf \"$1\" | head -n 1) in . | ./) mkdir -p \"$2\" ;; esac\n"
                                    "[ ! -d \"$2\" ] || exec tar -xof \"$1\" -C \"$2\"\n"
                                    "new=$(mktemp -d \"$(dirname \"$2\")/.atoll-XXXXXX\")\n"
                                    "trap 'rm -rf \"$new\"' EXIT\n"
                                    "tar -xof \"$1\" -C \"$new\"\n"
                                    "mv \"$new/$(ls -A \"$new\")\" \"$2\"\n";
static const char pack_script[] =
    "[ \"$3\" = 1 ] || [ ! -d \"$2\" ] || { echo \"'$2' is a folder; copy it with -r\" >&2; exit 1; }\n"
    "case $2 in / | */. | */..) exec tar -cf \"$1\" -C \"$2\" . ;; esac\n"
    "exec tar -cf \"$1\" -C \"$(dirname \"$2\")\" \"./$(basename \"$2\")\"\n";

struct vm_job {
    struct compute_exec *exec;
    const struct compute_driver *driver;
    void *hypervisor;
    struct atl_buf output; /* of the last program */
    int exit_code;
};

/* Takes the arguments. The caller puts the result; ret_value may be NULL. */
static enum atl_code call_agent(const struct vm_job *job, const char *command, struct json_object *arguments,
                                struct json_object **ret_value, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *request =
        COMPUTE_JSON({"execute", .text = command}, {"arguments", .json = arguments});
    ATL_FREE_AT_EXIT char *text = NULL;
    ATL_TRY(job->driver->agent(job->hypervisor, job->exec->work->vmid,
                               json_object_to_json_string_ext(request, JSON_C_TO_STRING_NOSLASHESCAPE),
                               AGENT_TIMEOUT_S, &text, err));
    COMPUTE_JSON_AT_EXIT struct json_object *answer = json_tokener_parse(text);
    struct json_object *value = compute_json_member(answer, "return");
    if (value == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the guest agent refused %s: %.200s", command,
                        compute_json_text(compute_json_member(answer, "error"), "desc"));
    if (ret_value != NULL)
        *ret_value = json_object_get(value);
    return ATL_OK;
}

static struct json_object *new_text_list(const char *const *texts, size_t count)
{
    struct json_object *list = count > 0 ? json_object_new_array() : NULL;
    for (size_t i = 0; i < count; i++)
        compute_json_append(list, json_object_new_string(texts[i]));
    return list;
}

static struct json_object *new_base64(const char *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return size > 0 ? json_object_new_string(atl_base64_encode(bytes, size, &arena)) : NULL;
}

static void send_text(const struct vm_job *job, enum atl_exec_kind kind, const struct atl_buf *text)
{
    if (text->length > 0)
        atl_exec_frame_add(&job->exec->unsent, kind, text->data, text->length);
}

static enum atl_code read_result(struct vm_job *job, struct json_object *status, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    atl_buf_reset(&job->output);
    if (!atl_base64_decode(compute_json_text(status, "out-data"), &job->output) ||
        !atl_base64_decode(compute_json_text(status, "err-data"), &errors))
        return atl_fail(err, ATL_E_STATE, NULL, "the guest agent's answer cannot be read");
    if (compute_json_flag(status, "out-truncated") || compute_json_flag(status, "err-truncated"))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the output is too long for the guest agent; write it to a file, and copy that");
    send_text(job, ATL_EXEC_STDERR, &errors);
    const uint64_t code = compute_json_member(status, "signal") != NULL
                              ? KILLED_EXIT_BASE + compute_json_number(status, "signal")
                              : (uint32_t)json_object_get_int64(compute_json_member(status, "exitcode"));
    job->exit_code = code < UINT8_MAX ? (int)code : UINT8_MAX; /* Windows has larger codes */
    return ATL_OK;
}

/* `input` may be NULL. Sends the program's errors to the client, and keeps its output. */
static enum atl_code run_in_guest(struct vm_job *job, const char *const *argv, size_t count,
                                  const struct atl_buf *input, struct atl_error *err)
{
    const Atoll__Console__V1__ExecOptions *options = job->exec->work->job->options;
    COMPUTE_JSON_AT_EXIT struct json_object *started = NULL;
    ATL_TRY(call_agent(
        job, "guest-exec",
        COMPUTE_JSON({"path", .text = argv[0]}, {"arg", .json = new_text_list(argv + 1, count - 1)},
                     {"env", .json = new_text_list((const char *const *)options->env, options->n_env)},
                     {"input-data", .json = input != NULL ? new_base64(input->data, input->length) : NULL},
                     {"capture-output", .json = json_object_new_boolean(true)}),
        &started, err));
    for (int wait_ms = FIRST_STATUS_MS;;
         wait_ms = 2 * wait_ms < CLIENT_STEP_MS ? 2 * wait_ms : CLIENT_STEP_MS) {
        COMPUTE_JSON_AT_EXIT struct json_object *status = NULL;
        ATL_TRY(
            call_agent(job, "guest-exec-status",
                       COMPUTE_JSON({"pid", .json = json_object_get(compute_json_member(started, "pid"))}),
                       &status, err));
        if (compute_json_flag(status, "exited"))
            return read_result(job, status, err);
        ATL_TRY(compute_exec_step(job->exec, NULL, wait_ms, err));
    }
}

/* --- temporary files --- */

static enum atl_code write_guest_file(const struct vm_job *job, struct json_object *handle,
                                      struct atl_error *err)
{
    struct compute_exec *exec = job->exec;
    while (!exec->has_input_ended || exec->input.length > 0) {
        if (!exec->has_input_ended && exec->input.length < AGENT_INPUT_MAX) {
            ATL_TRY(compute_exec_step(exec, NULL, CLIENT_STEP_MS, err));
            continue;
        }
        const size_t size = exec->input.length < AGENT_INPUT_MAX ? exec->input.length : AGENT_INPUT_MAX;
        COMPUTE_JSON_AT_EXIT struct json_object *written = NULL;
        ATL_TRY(call_agent(job, "guest-file-write",
                           COMPUTE_JSON({"handle", .json = json_object_get(handle)},
                                        {"buf-b64", .json = new_base64(exec->input.data, size)}),
                           &written, err));
        if (compute_json_number(written, "count") != size)
            return atl_fail(err, ATL_E_STATE, NULL, "the guest has no room for the input in /var/tmp");
        atl_exec_queue_drop(&exec->input, size);
    }
    return ATL_OK;
}

static enum atl_code read_guest_file(const struct vm_job *job, struct json_object *handle,
                                     struct atl_error *err)
{
    for (;;) {
        COMPUTE_JSON_AT_EXIT struct json_object *part = NULL;
        ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
        ATL_TRY(call_agent(job, "guest-file-read",
                           COMPUTE_JSON({"handle", .json = json_object_get(handle)},
                                        {"count", .json = json_object_new_int(COMPUTE_EXEC_QUEUE_BYTES)}),
                           &part, err));
        if (!atl_base64_decode(compute_json_text(part, "buf-b64"), &bytes))
            return atl_fail(err, ATL_E_STATE, NULL, "the guest agent's answer cannot be read");
        if (bytes.length == 0)
            return ATL_OK;
        send_text(job, ATL_EXEC_STDOUT, &bytes);
        while (job->exec->unsent.length > 0)
            ATL_TRY(compute_exec_step(job->exec, NULL, CLIENT_STEP_MS, err));
    }
}

static enum atl_code transfer_file(const struct vm_job *job, const char *file, bool writes,
                                   struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *handle = NULL;
    ATL_TRY(call_agent(job, "guest-file-open",
                       COMPUTE_JSON({"path", .text = file}, {"mode", .text = writes ? "w" : "r"}), &handle,
                       err));
    const enum atl_code code =
        writes ? write_guest_file(job, handle, err) : read_guest_file(job, handle, err);
    const enum atl_code closed =
        call_agent(job, "guest-file-close", COMPUTE_JSON({"handle", .json = json_object_get(handle)}), NULL,
                   code == ATL_OK ? err : NULL);
    return code != ATL_OK ? code : closed;
}

static enum atl_code copy_through(struct vm_job *job, const char *file, struct atl_error *err)
{
    const Atoll__Console__V1__Job *spec = job->exec->work->job;
    const bool writes = spec->copy_to != NULL;
    const char *const argv[] = {"/bin/sh",
                                "-ec",
                                writes ? unpack_script : pack_script,
                                "atoll",
                                file,
                                spec->copy_to ?: spec->copy_from,
                                spec->recursive ? "1" : "0"};
    if (writes)
        ATL_TRY(transfer_file(job, file, true, err));
    ATL_TRY(run_in_guest(job, argv, ATL_COUNT(argv), NULL, err));
    return writes || job->exit_code != 0 ? ATL_OK : transfer_file(job, file, false, err);
}

/* Runs the program with the input in the file. */
static enum atl_code run_through(struct vm_job *job, const char *file, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Console__V1__Job *spec = job->exec->work->job;
    struct atl_argv words = {.arena = &arena};
    ATL_ARGV_ADD(&words, "/bin/sh", "-c", "exec \"$@\" <\"$0\"", file);
    atl_argv_add(&words, (const char *const *)spec->argv, spec->n_argv);
    ATL_TRY(transfer_file(job, file, true, err));
    ATL_TRY(run_in_guest(job, words.items, words.count, NULL, err));
    send_text(job, ATL_EXEC_STDOUT, &job->output);
    return ATL_OK;
}

static enum atl_code work_with_file(struct vm_job *job, struct atl_error *err)
{
    static const char *const create[] = {"/bin/sh", "-ec", "mkdir -p /var/tmp; mktemp /var/tmp/atoll-XXXXXX"};
    ATL_TRY(run_in_guest(job, create, ATL_COUNT(create), NULL, err));
    if (job->exit_code != 0 || job->output.length == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the guest cannot create a file in /var/tmp");
    ATL_FREE_AT_EXIT char *file = atl_strndup(job->output.data, strcspn(job->output.data, "\n"));
    const enum atl_code code =
        job->exec->work->job->n_argv > 0 ? run_through(job, file, err) : copy_through(job, file, err);
    const int exit_code = job->exit_code;
    (void)run_in_guest(job, (const char *const[]){"rm", "-f", file}, 3, NULL,
                       NULL); /* the job has its result */
    job->exit_code = exit_code;
    return code;
}

/* --- the job --- */

static enum atl_code run_vm_program(struct vm_job *job, struct atl_error *err)
{
    static const char hint[] = "atoll: a VM gets the whole input first, so the program waits for its end\n";
    struct compute_exec *exec = job->exec;
    const Atoll__Console__V1__Job *spec = exec->work->job;
    atl_ns hint_at = atl_clock_monotonic() + INPUT_HINT_TIME;
    while (!exec->has_input_ended && exec->input.length <= AGENT_INPUT_MAX) {
        ATL_TRY(compute_exec_step(exec, NULL, CLIENT_STEP_MS, err));
        if (!exec->has_input_ended && exec->input.length == 0 && atl_clock_monotonic() > hint_at) {
            atl_exec_frame_add(&exec->unsent, ATL_EXEC_STDERR, hint, strlen(hint));
            hint_at = INT64_MAX;
        }
    }
    if (exec->input.length > AGENT_INPUT_MAX)
        return work_with_file(job, err);
    ATL_TRY(run_in_guest(job, (const char *const *)spec->argv, spec->n_argv, &exec->input, err));
    send_text(job, ATL_EXEC_STDOUT, &job->output);
    return ATL_OK;
}

enum atl_code compute_exec_in_vm(struct compute_exec *exec, int *ret_exit_code, struct atl_error *err)
{
    const Atoll__Console__V1__Work *work = exec->work;
    struct vm_job job = {.exec = exec, .driver = compute_driver_find(work->driver)};
    if (job.driver == NULL || job.driver->agent == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the driver '%s' has no guest agent", work->driver);
    const struct compute_driver_options options = {.uri = work->uri,
                                                   .state_dir = atl_task_state_dir(exec->task)};
    ATL_TRY(job.driver->open(&options, &job.hypervisor, err));
    const enum atl_code code = work->job->n_argv > 0 ? run_vm_program(&job, err) : work_with_file(&job, err);
    job.driver->close(job.hypervisor);
    atl_buf_done(&job.output);
    *ret_exit_code = job.exit_code;
    return code;
}
