/* The methods that run a program in a guest, or copy its files. Each opens a session of the kind EXEC. */
#include <string.h>

#include "atoll/console/v1/console.msg.h"
#include "console/console.h"
#include "ct/ct.h"
#include "vm/vm.h"

static enum atl_code read_exec(const Atoll__Console__V1__ExecRequest *in, struct atl_arena *arena,
                               Atoll__Console__V1__Job *job, struct atl_error *err)
{
    if (in->n_command == 0 || in->command[0][0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "command", "the program is missing");
    if (protobuf_c_message_get_packed_size(&in->base) > COMPUTE_CONSOLE_SPEC_MAX / 2)
        return atl_fail(err, ATL_E_INVALID, "command", "the arguments and variables have more than %d KiB",
                        COMPUTE_CONSOLE_SPEC_MAX / 2 / 1024);
    job->argv = in->command;
    job->n_argv = in->n_command;
    job->options = in->options != NULL ? atl_arena_copy(arena, in->options, sizeof *in->options)
                                       : pb_console_exec_options_new(arena);
    return ATL_OK;
}

static enum atl_code read_copy(const Atoll__Console__V1__CopyRequest *in, struct atl_arena *arena,
                               Atoll__Console__V1__Job *job, struct atl_error *err)
{
    if ((in->to == NULL) == (in->from == NULL))
        return atl_fail(err, ATL_E_INVALID, "to", "give either 'to' or 'from'");
    if (in->from != NULL && in->user != NULL)
        return atl_fail(err, ATL_E_INVALID, "user", "only a copy into the guest takes a user");
    job->copy_to = in->to;
    job->copy_from = in->from;
    pb_console_job_set_recursive(job, in->recursive);
    job->options = pb_console_exec_options_new(arena);
    job->options->user = in->user;
    return ATL_OK;
}

static void start_job(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                      const Atoll__Console__V1__Job *job)
{
    const struct compute_console_order order = {.task_type = job->n_argv > 0 ? "guestexec" : "guestcopy",
                                                .vmid = vmid,
                                                .kind = ATOLL__CONSOLE__V1__WORK__KIND__EXEC,
                                                .job = job};
    compute_console_start(compute_module_state(compute, &compute_console_module), request, &order);
}

/* --- containers --- */

static enum atl_code start_in_container(struct compute_agent *compute, struct atl_request *request,
                                        uint32_t vmid, Atoll__Console__V1__Job *job, struct atl_error *err)
{
    struct compute_ct_module *containers = compute_module_state(compute, &compute_ct_module);
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(containers, vmid, arena, &doc, err));
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    if (!config->unprivileged)
        ATL_TRY(compute_require_host(compute, request, NULL, "root in a privileged container", err));
    ATL_TRY(compute_ct_check_enterable(containers, vmid, true, err));
    Atoll__Console__V1__ExecOptions *options = job->options;
    if (job->copy_from == NULL)
        options->user = options->user ?: config->user ?: config->oci != NULL ? config->oci->user : NULL;
    options->workdir = options->workdir ?: config->workdir ?: config->oci_workdir;
    pb_console_job_set_lxc_path(job, containers->host.run_dir);
    pb_console_job_set_is_privileged(job, !config->unprivileged);
    job->name = atl_arena_format(arena, "%" PRIu32, vmid);
    job->helper = atl_arena_format(arena, "%s/atoll-lxc-exec", containers->host.helper_dir);
    start_job(compute, request, vmid, job);
    return ATL_OK;
}

enum atl_code compute_console_ct_exec(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__ExecRequest *in, struct atl_error *err)
{
    auto job = pb_console_job();
    ATL_TRY(read_exec(in, atl_request_arena(request), &job, err));
    return start_in_container(module->compute, request, in->vmid, &job, err);
}

enum atl_code compute_console_ct_copy(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__CopyRequest *in, struct atl_error *err)
{
    auto job = pb_console_job();
    ATL_TRY(read_copy(in, atl_request_arena(request), &job, err));
    return start_in_container(module->compute, request, in->vmid, &job, err);
}

/* --- virtual machines --- */

/* `input` is the Work that start_in_vm() has begun. */
static void on_vm_state(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct compute_vm_module *qemu = user;
    const Atoll__Console__V1__Work *work = (const void *)input;
    const Atoll__Qemu__V1__Config *config = compute_console_require_vm(qemu, request, work->vmid);
    struct atl_error error = {0};
    if (config == NULL)
        return;
    if (config->agent != NULL && config->agent->enabled) {
        start_job(qemu->compute, request, work->vmid, work->job);
        return;
    }
    (void)atl_fail(&error, ATL_E_STATE, NULL, ATL_CODED("no-guest-agent", "No QEMU guest agent configured"));
    atl_request_fail(request, &error, NULL);
}

static enum atl_code start_in_vm(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                                 Atoll__Console__V1__Job *job, struct atl_error *err)
{
    const Atoll__Console__V1__ExecOptions *options = job->options;
    const char *unsupported = options->user != NULL ? "user" : options->workdir != NULL ? "workdir" : NULL;
    if (unsupported != NULL || options->tty)
        return atl_fail(err, ATL_E_INVALID, unsupported ?: "tty", "the agent of a VM has no option %s",
                        unsupported ?: "tty");
    auto work = pb_console_work_new(atl_request_arena(request));
    pb_console_work_set_vmid(work, vmid);
    work->job = job;
    compute_vm_refresh_state(compute_module_state(compute, &compute_vm_module), request, &work->base, vmid,
                             on_vm_state);
    return ATL_OK;
}

enum atl_code compute_console_vm_exec(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__ExecRequest *in, struct atl_error *err)
{
    auto job = pb_console_job_new(atl_request_arena(request));
    ATL_TRY(read_exec(in, atl_request_arena(request), job, err));
    return start_in_vm(module->compute, request, in->vmid, job, err);
}

enum atl_code compute_console_vm_copy(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__CopyRequest *in, struct atl_error *err)
{
    auto job = pb_console_job_new(atl_request_arena(request));
    ATL_TRY(read_copy(in, atl_request_arena(request), job, err));
    return start_in_vm(module->compute, request, in->vmid, job, err);
}
