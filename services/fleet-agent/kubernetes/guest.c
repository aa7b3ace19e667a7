/* Runs a step of node.sh through the guest agent. Secrets travel only in standard input and output. */
#include "kubernetes/cluster.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr atl_ns AGENT_PATIENCE = 2 * ATL_MINUTE;

constexpr int OUTPUT_MAX = 256 * 1024;
constexpr int LAST_LINES_MAX = 320;
constexpr int LOG_LINES_MAX = 12;
constexpr int LOG_LINE_MAX = 1000;

static void write_script(const struct fleet_kube *kube, const struct fleet_kube_step *step,
                         struct atl_buf *script)
{
    const Atoll__Kubernetes__V1__Cluster *cluster = kube->cluster;
    const char *version = cluster->upgrade_to ?: cluster->version;
    const Atoll__Kubernetes__V1__VersionList *offered = kube->versions;
    const Atoll__Kubernetes__V1__Mirrors *usual =
        (fleet_kube_find_release(offered, version) ?: offered->entry[0])->mirrors;
    const Atoll__Kubernetes__V1__Mirrors *own = cluster->settings->mirrors;
    const struct atl_param variables[] = {
        {"CLUSTER", cluster->name},
        {"VERSION", version},
        {"ADDRESS", cluster->address},
        {"POD_RANGE", cluster->pod_range},
        {"SERVICE_RANGE", cluster->service_range},
        {"PROGRAMS", own->programs ?: usual->programs},
        {"REGISTRY", own->registry ?: usual->registry},
        {"CSI_MANIFEST", own->csi_manifest ?: usual->csi_manifest},
        {"CONTAINERD", own->containerd ?: usual->containerd},
        {"PROXY", kube->proxy},
        {"NODE", step->about->record->name},
        {"ROLE", fleet_kube_is_control(kube, step->about) ? "control" : "worker"},
        {"VMID", fleet_format_integer(kube->call, step->about->record->vmid)},
        {"ZONE", step->about->guest.node},
    };
    for (size_t i = 0; i < ATL_COUNT(variables); i++)
        fleet_kube_add_variable(script, variables[i].name, variables[i].value ?: "");
    for (const struct atl_param *more = step->variables; more != NULL && more->name != NULL; more++)
        fleet_kube_add_variable(script, more->name, more->value);
    atl_buf_text(script, fleet_kube_script);
}

/* It follows a migration, and checks the identity: no other guest may get the cluster's secrets. */
static enum atl_code find_agent(const struct fleet_kube *kube, const struct fleet_member *member,
                                struct fleet_guest *guest, struct atl_error *err)
{
    *guest = member->guest;
    fleet_guest_observe(kube->call, member->record, guest, NULL);
    if (guest->presence != FLEET_PRESENT || !guest->is_running)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s does not run, or its host is silent",
                        member->record->name);
    return ATL_OK;
}

/* Each failure of an agent counts as silence, unless the owner lacks a right. */
static enum atl_code judge_agent(const struct fleet_member *member, enum atl_code code, struct atl_error *err)
{
    if (code == ATL_OK || code == ATL_E_DENIED)
        return code;
    return atl_fail_at(err, ATL_E_UNAVAILABLE, NULL, member->record->name, err->text, err->coding);
}

static enum atl_code start_process(const struct fleet_kube *kube, const struct fleet_kube_step *step,
                                   const char *script, int64_t *ret_pid, struct atl_error *err)
{
    struct fleet_guest guest;
    const char *const command[] = {"/bin/bash", "-s", step->name};
    ATL_TRY(find_agent(kube, step->in, &guest, err));
    return judge_agent(step->in, fleet_agent_exec(kube->owner, &guest, command, script, ret_pid, err), err);
}

static enum atl_code read_process(const struct fleet_kube *kube, const struct fleet_kube_step *step,
                                  int64_t pid, const Atoll__Qemu__V1__AgentExecStatusReply **ret_process,
                                  struct atl_error *err)
{
    struct fleet_guest guest;
    ATL_TRY(find_agent(kube, step->in, &guest, err));
    return judge_agent(step->in, fleet_agent_read_process(kube->owner, &guest, pid, ret_process, err), err);
}

static enum atl_code read_result(struct atl_task *task, const struct fleet_kube_step *step,
                                 const Atoll__Qemu__V1__AgentExecStatusReply *result, struct atl_arena *arena,
                                 struct atl_error *err)
{
    const char *output = result->out_data ?: "";
    const char *errors = result->err_data ?: "";
    if (strlen(output) > OUTPUT_MAX || result->out_truncated)
        return atl_fail(err, ATL_E_STATE, NULL, "%s gave too much output", step->text);
    if (result->has_exitcode && result->exitcode == 0) {
        if (step->ret_output != NULL)
            *step->ret_output = atl_arena_strdup(arena, output);
        return ATL_OK;
    }

    const char *line = errors;
    for (int i = 0; task != NULL && i < LOG_LINES_MAX && *line != '\0'; i++, line = atl_text_next_line(line))
        atl_task_log(
            task, "  %s",
            fleet_kube_last_lines(atl_arena_strndup(arena, line, strcspn(line, "\n")), LOG_LINE_MAX, arena));
    return atl_fail(err, ATL_E_STATE, NULL, "%s failed: %s", step->text,
                    fleet_kube_last_lines(errors, LAST_LINES_MAX, arena));
}

static enum atl_code await_step(const struct fleet_kube *kube, const struct fleet_kube_step *step,
                                int64_t pid, struct atl_error *err)
{
    struct atl_oneshot *call = kube->call;
    struct atl_arena *arena = call->arena;
    struct atl_wait wait = atl_wait_begin(step->limit ?: 30 * ATL_MINUTE, 200 * ATL_MS);
    atl_ns answered = atl_clock_monotonic();
    while (atl_wait_pause(&wait)) {
        FLEET_SCOPE(call);
        const Atoll__Qemu__V1__AgentExecStatusReply *result = NULL;
        if (step->done > 0)
            atl_task_progress(call->task, step->done, "%s", step->text);
        const enum atl_code code = read_process(kube, step, pid, &result, err);
        if (result != NULL && result->exited)
            return read_result(call->task, step, result, arena, err);
        if (code == ATL_OK)
            answered = atl_clock_monotonic();
        else if (atl_clock_monotonic() - answered > AGENT_PATIENCE)
            return code;
        if (call->task != NULL && atl_task_stopped(call->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        if (kube->job != NULL)
            ATL_TRY(fleet_job_check(kube->job, err));
        wait.period = wait.period < 2 * ATL_SECOND ? wait.period * 3 / 2 : wait.period;
    }
    return atl_fail(err, ATL_E_STATE, NULL, "%s did not end in time", step->text);
}

enum atl_code fleet_kube_run(const struct fleet_kube *kube, struct fleet_kube_step step,
                             struct atl_error *err)
{
    struct atl_oneshot *call = kube->call;
    step.about = step.about ?: step.in;
    if (kube->job == NULL)
        step.text = atl_arena_format(call->arena, "%s: %s", step.about->record->name, step.text);
    if (step.done > 0)
        atl_task_log(call->task, "%s", step.text);

    ATL_BUF_AT_EXIT struct atl_buf script = {0};
    int64_t pid = 0;
    write_script(kube, &step, &script);

    /* A job or an inspection is repeated anyway, but a busy agent must not stop an upgrade. */
    struct atl_wait wait =
        atl_wait_begin(kube->job == NULL && step.limit == 0 ? AGENT_PATIENCE : 0, 2 * ATL_SECOND);
    enum atl_code code;
    do {
        code = start_process(kube, &step, script.data, &pid, err);
    } while (fleet_is_silence(code) && atl_wait_pause(&wait));
    ATL_TRY(code);
    return await_step(kube, &step, pid, err);
}
