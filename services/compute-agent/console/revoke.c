/*
 * Stops the console sessions whose user has logged out, has a new password or secret, is no longer valid or
 * has lost the privilege. It reads the running tasks, so it also covers the sessions that began before a
 * restart of the agent.
 */
#include <string.h>

#include "console/console.h"
#include "io/fs.h"
#include "io/log.h"

constexpr atl_ns CHECK_PERIOD = 3 * ATL_SECOND;

static bool is_allowed(const struct compute_console_module *module, const char *owner,
                       const Atoll__Console__V1__Work *work, struct atl_arena *arena)
{
    struct atl_authorizer *authorizer = module->compute->authorizer;
    char *token = atl_arena_strdup(arena, owner);
    const char *user = strsep(&token, "!");
    const struct atl_principal principal = {.service = "api-gateway", .user = user, .token = token};
    const char *const privilege[] = {compute_console_privilege(work), NULL};
    if (work->has_stamp && work->stamp != atl_acl_stamp(atl_authorizer_acl(authorizer), owner))
        return false;
    return !atl_authorizer_is_logged_out(authorizer, work->session) &&
           atl_authorizer_require(authorizer, &principal, compute_console_path(module, work->vmid, arena),
                                  privilege, NULL) == ATL_OK;
}

static void check_session(const struct compute_console_module *module, const struct atl_task_info *task,
                          struct atl_arena *arena)
{
    const char *path = atl_arena_format(arena, "%s/tasks/compute-agent/%s/spec",
                                        module->compute->options.state_dir, task->upid);
    ATL_BUF_AT_EXIT struct atl_buf spec = {0};
    if (atl_fs_read(path, COMPUTE_CONSOLE_SPEC_MAX, NULL, &spec, NULL) != ATL_OK)
        return; /* the task has just ended */
    Atoll__Console__V1__Work *work =
        atoll__console__v1__work__unpack(NULL, spec.length, (const uint8_t *)spec.data);
    if (work == NULL)
        return;
    struct atl_error error = {0};
    if (!is_allowed(module, task->parts.user, work, arena) &&
        atl_task_stop(module->compute->reader, task->upid, &error) != ATL_OK)
        atl_log(ATL_WARNING, "console-not-stopped", "%s: %s", task->upid, error.text);
    atoll__console__v1__work__free_unpacked(work, NULL);
}

static void on_check(void *user)
{
    struct compute_console_module *module = user;
    if (!atl_tree_cache_ready(module->compute->tree_cache))
        return; /* without the users, every session would look revoked */
    struct atl_arena arena = {0};
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    size_t total = 0;
    bool has_sessions = false;
    atl_task_list(module->compute->reader, &(const struct atl_upid_filter){.active = true}, &arena, &tasks,
                  &count, &total);
    for (size_t i = 0; i < count; i++) {
        if (compute_task_is_console(tasks[i].parts.type)) {
            has_sessions = true;
            check_session(module, &tasks[i], &arena);
        }
    }
    atl_arena_done(&arena);
    if (!has_sessions)
        atl_timer_free(ATL_STEAL(module->check));
}

void compute_console_watch_sessions(struct compute_console_module *module)
{
    if (module->check == NULL)
        module->check = atl_loop_timer(module->compute->loop, CHECK_PERIOD, CHECK_PERIOD, on_check, module);
}
