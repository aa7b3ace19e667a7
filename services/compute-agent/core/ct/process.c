/* Compiles the settings of process 1 and of its health check, and judges its end; see process.h. */
#include "core/ct/process.h"

#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/build.h"
#include "core/ct/env.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"
#include "pure/formats/command.h"

constexpr uint32_t HEALTH_INTERVAL_S = 30;
constexpr uint32_t HEALTH_TIMEOUT_S = 30;
constexpr uint32_t HEALTH_RETRIES = 3;
constexpr int RESTART_PAUSE_MAX_S = 60;

/* --- the command line --- */

static const char *entrypoint_of(const Atoll__Lxc__V1__Config *config)
{
    return config->entrypoint ?: config->oci_entrypoint;
}

/* As in Docker, the image's command belongs to the image's entrypoint. */
static const char *command_of(const Atoll__Lxc__V1__Config *config)
{
    return config->command != NULL || config->entrypoint != NULL ? config->command : config->oci_command;
}

bool compute_ct_is_application(const Atoll__Lxc__V1__Config *config)
{
    static const char *const systems[] = {"/sbin/init", "/usr/sbin/init", "/lib/systemd/systemd",
                                          "/usr/lib/systemd/systemd"};
    const char *program = entrypoint_of(config) ?: command_of(config);
    return config->oci != NULL && program != NULL && !ATL_TEXTS_HAVE(systems, ATL_COUNT(systems), program);
}

const char *compute_ct_stop_signal(const Atoll__Lxc__V1__Config *config)
{
    if (config->oci != NULL && config->oci->stop_signal != NULL)
        return config->oci->stop_signal;
    return compute_ct_is_application(config) ? "SIGTERM" : NULL;
}

enum atl_code compute_ct_check_update(const Atoll__Lxc__V1__Config *config,
                                      const Atoll__Lxc__V1__UpdateRequest *request, bool runs,
                                      struct atl_error *err)
{
    if (request->run != NULL && request->image != NULL)
        return atl_fail(err, ATL_E_INVALID, "run", "give either image or run");
    if (request->run != NULL)
        return runs ? ATL_OK
                    : atl_fail(err, ATL_E_STATE, NULL,
                               "the container must run for the command; start it first");
    if (!compute_ct_is_application(config) || config->oci->image == NULL || config->rootfs == NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "the container is no application with a recorded image, so its root volume may hold data; "
            "update it with a command, such as --run 'apt-get update && apt-get -y upgrade'");
    if (config->protection)
        return atl_fail_for(err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
                            "can't replace the root volume - protection mode enabled");
    return ATL_OK;
}

const char *atl_command_line(struct compute_ct_build *build)
{
    const char *entrypoint = entrypoint_of(build->config);
    const char *command = command_of(build->config);
    if (entrypoint == NULL || command == NULL)
        return entrypoint ?: command;
    return atl_arena_format(build->arena, "%s %s", entrypoint, command);
}

/* liblxc splits lxc.init.cmd at spaces and knows no quotes. */
static enum atl_code add_arguments(struct compute_ct_build *build)
{
    const char *line = atl_command_line(build);
    const char *entrypoint = entrypoint_of(build->config) ?: "";
    if (line == NULL || strpbrk(line, "'\"") == NULL)
        return ATL_OK;
    if (atl_command_split(entrypoint, build->arena, &(size_t){0}) == NULL)
        return atl_fail(build->err, ATL_E_INVALID, "entrypoint", "a quote is not closed");
    build->plan.arguments = atl_command_split(line, build->arena, &build->plan.argument_count);
    return build->plan.arguments != NULL
               ? ATL_OK
               : atl_fail(build->err, ATL_E_INVALID, "command", "a quote is not closed");
}

/* --- the health check --- */

static char *restore_commas(const char *text, struct atl_arena *arena)
{
    char *plain = atl_arena_strdup(arena, text);
    for (char *at = strstr(plain, "%2C"); at != NULL; at = strstr(at, "%2C")) {
        *at++ = ',';
        memmove(at, at + 2, strlen(at + 2) + 1);
    }
    return plain;
}

static enum atl_code add_health_check(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Healthcheck none = pb_lxc_healthcheck();
    const Atoll__Lxc__V1__Healthcheck *own = build->config->healthcheck ?: &none;
    const Atoll__Lxc__V1__Healthcheck *image = build->config->oci_healthcheck ?: &none;
    const Atoll__Lxc__V1__Healthcheck *source = own->command != NULL ? own : image;
    if (source->command == NULL || strcmp(source->command, "off") == 0)
        return ATL_OK;

    auto probe = pb_lxc_health_probe_new(build->arena);
    char *command = restore_commas(source->command, build->arena);
    if (source->has_shell && !source->shell) {
        probe->argument = atl_command_split(command, build->arena, &probe->n_argument);
    } else {
        pb_lxc_health_probe_add_argument(probe, build->arena, NULL, "/bin/sh");
        pb_lxc_health_probe_add_argument(probe, build->arena, NULL, "-c");
        pb_lxc_health_probe_add_argument(probe, build->arena, NULL, command);
    }
    if (probe->n_argument == 0)
        return atl_fail(build->err, ATL_E_INVALID, "healthcheck",
                        "the command is empty, or a quote is not closed");
    probe->interval_s = own->interval ?: image->interval ?: HEALTH_INTERVAL_S;
    probe->timeout_s = own->timeout ?: image->timeout ?: HEALTH_TIMEOUT_S;
    probe->retries = own->retries ?: image->retries ?: HEALTH_RETRIES;
    probe->start_period_s = own->has_start_period ? own->start_period : image->start_period;
    build->plan.health = probe;
    return ATL_OK;
}

const char *compute_health_to_text(enum compute_health health)
{
    static const char *const texts[] = {
        [COMPUTE_STARTING] = "starting", [COMPUTE_HEALTHY] = "healthy", [COMPUTE_UNHEALTHY] = "unhealthy"};
    return texts[health];
}

uint32_t compute_health_step(struct compute_health_state *state, const Atoll__Lxc__V1__HealthProbe *probe,
                             bool has_passed, int64_t uptime_s)
{
    if (has_passed)
        *state = (struct compute_health_state){.health = COMPUTE_HEALTHY};
    else if (state->health == COMPUTE_STARTING
                 ? uptime_s >= probe->start_period_s + (int64_t)probe->retries * probe->interval_s
                 : ++state->failures >= probe->retries)
        state->health = COMPUTE_UNHEALTHY;
    return state->health == COMPUTE_STARTING ? 1 : probe->interval_s;
}

/* --- the other settings --- */

void compute_ct_build_environment(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Config *config = build->config;
    const char *at = compute_ct_env_merge(config->oci_env, config->env, build->arena);
    if (compute_ct_is_application(config) && !compute_ct_env_has(at, "PATH"))
        compute_ct_add(build, "lxc.environment",
                       "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
    for (const char *entry; (entry = compute_ct_env_next(&at, build->arena)) != NULL;)
        compute_ct_add(build, "lxc.environment", entry);
}

enum atl_code compute_ct_build_process(struct compute_ct_build *build, bool has_raw_command)
{
    const Atoll__Lxc__V1__Config *config = build->config;
    auto process = pb_lxc_process_new(build->arena);
    process->user = config->user ?: config->oci != NULL ? config->oci->user : NULL;
    process->workdir = config->workdir ?: config->oci_workdir;
    pb_lxc_process_set_is_application(process, compute_ct_is_application(config));
    pb_lxc_process_set_needs_home(process, process->is_application &&
                                               !compute_ct_env_has(config->env, "HOME") &&
                                               !compute_ct_env_has(config->oci_env, "HOME"));
    if (process->user != NULL || process->workdir != NULL || process->is_application)
        build->plan.process = process;
    if (process->workdir != NULL)
        compute_ct_add(build, "lxc.init.cwd", process->workdir);
    if (process->is_application) { /* as in Docker, any user may listen on the low ports */
        compute_ct_add(build, "lxc.sysctl.net.ipv4.ip_unprivileged_port_start", "0");
        compute_ct_add(build, "lxc.mount.entry", "tmpfs dev/shm tmpfs nosuid,nodev,create=dir 0 0");
    }
    if (!has_raw_command)
        ATL_TRY(add_arguments(build));
    return add_health_check(build);
}

/* --- restarts --- */

bool compute_ct_restarts_after(const Atoll__Lxc__V1__Config *config, const struct compute_ct_end *end)
{
    return atl_text_is(config->restart, "always") ||
           (atl_text_is(config->restart, "on-failure") && end->code != 0);
}

bool compute_ct_count_end(struct compute_ct_restarts *restarts, const struct compute_ct_end *end)
{
    if (restarts->counted == end->time)
        return false;
    restarts->counted = end->time;
    restarts->due = 0;
    restarts->streak = end->ran_s >= COMPUTE_CT_STABLE_S ? 1 : restarts->streak + 1;
    return restarts->streak == 1 && end->code != 0;
}

int64_t compute_ct_restart_pause_s(const struct compute_ct_restarts *restarts)
{
    return atl_backoff(1, (int64_t)restarts->streak - 1, RESTART_PAUSE_MAX_S);
}
