/* The task "vzcheck", and the part of a check that stands in for atoll-lxc-start and liblxc. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "compute.h"
#include "ct/helper/helper.h"
#include "ct/task.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

/* A range may span several lines of /etc/subuid. */
static bool is_granted(const char *grants, uint64_t first, uint64_t count)
{
    const uint64_t end = first + count;
    for (const char *line = grants; *line != '\0' && first < end;) {
        const char *range = atl_text_after(line, "root:") ?: atl_text_after(line, "0:");
        unsigned int from = 0;
        unsigned int length = 0;
        const bool covers = range != NULL && sscanf(range, "%10u:%10u", &from, &length) == 2 &&
                            from <= first && first < (uint64_t)from + length;
        first = covers ? (uint64_t)from + length : first;
        line = covers ? grants : atl_text_next_line(line);
    }
    return first >= end;
}

/* liblxc writes the map with newuidmap if the host has that program, which lets each user map its own id. */
static enum atl_code check_id_range(struct compute_ct_task *worker, const char *value, struct atl_error *err)
{
    char kind = 'u';
    unsigned int first = 0;
    unsigned int count = 0;
    if (sscanf(value, " %c %*u %10u %10u", &kind, &first, &count) != 3 || (first == 0 && count == 1) ||
        access("/usr/bin/newuidmap", X_OK) != 0)
        return ATL_OK;
    const char *path = kind == 'g' ? "/etc/subgid" : "/etc/subuid";
    if (is_granted(compute_read_optional_file(path, &worker->arena), first, count))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "lxc.idmap",
                    "root may not map these host ids; add the line 'root:%u:%u' to %s", first, count, path);
}

/* Returns the file of the host without which liblxc fails at this raw line, or NULL. */
static const char *needed_file(const struct atl_line *line, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, line->value);
    const char *path = atl_text_item(&rest, "");
    if (path == NULL || path[0] != '/' || strchr(path, '\\') != NULL)
        return NULL;
    if (strcmp(line->key, "lxc.mount.entry") == 0)
        return strstr(rest, "bind") != NULL && strstr(rest, "optional") == NULL ? path : NULL;
    const bool runs_on_host =
        atl_text_begins(line->key, "lxc.hook.") && strcmp(line->key, "lxc.hook.start") != 0;
    return runs_on_host || strcmp(line->key, "lxc.include") == 0 ||
                   strcmp(line->key, "lxc.seccomp.profile") == 0
               ? path
               : NULL;
}

static enum atl_code check_raw_line(struct compute_ct_task *worker, const struct atl_line *line,
                                    struct atl_error *err)
{
    const char *path = needed_file(line, &worker->arena);
    if (path != NULL && access(path, F_OK) != 0)
        return atl_fail(err, ATL_E_STATE, line->key, "%s does not exist", path);
    if (atl_text_begins(line->key, "lxc.net.")) /* liblxc reads these only after the interface's type */
        return ATL_OK;
    const char *const argv[] = {atl_process_sibling("atoll-lxc-start", &worker->arena), "--accepts",
                                line->key, line->value, NULL};
    const struct atl_process_options options = {.argv = argv, .capture = 4096, .timeout = 10 * ATL_SECOND};
    const enum atl_code code = atl_process_run(&options, NULL, NULL, err);
    return code == ATL_E_STATE ? atl_fail(err, code, line->key, "liblxc rejects the value '%s'", line->value)
                               : code;
}

static enum atl_code check_settings_of_liblxc(struct compute_ct_task *worker,
                                              const struct compute_ct_plan *plan, struct atl_error *err)
{
    const struct atl_line *raw = NULL;
    const size_t count = compute_ct_doc_raw(&worker->doc, &raw);
    for (size_t i = 0; i < count; i++)
        ATL_TRY(compute_guest_pass(&worker->guest, check_raw_line(worker, &raw[i], err), err));
    for (size_t i = 0; i < plan->count; i++)
        if (strcmp(plan->items[i].key, "lxc.idmap") == 0)
            ATL_TRY(
                compute_guest_pass(&worker->guest, check_id_range(worker, plan->items[i].value, err), err));
    return ATL_OK;
}

enum atl_code compute_ct_check_host(struct compute_ct_task *worker, const struct compute_ct_plan *plan,
                                    const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    const struct compute_guest_task *guest = &worker->guest;
    struct stat info;
    Atoll__Lxc__V1__Mount **mounts =
        atl_arena_array(&worker->arena, Atoll__Lxc__V1__Mount *, plan->mount_count + 1);
    for (size_t i = 0; i < plan->mount_count; i++) {
        const Atoll__Lxc__V1__Mount *mount = mounts[i] =
            compute_ct_mount_build(&plan->mounts[i], &worker->arena);
        ATL_TRY(compute_guest_pass_setting(guest, mount->slot, compute_ct_check_target(mounts, i, err), err));
        if (plan->mounts[i].bind)
            ATL_TRY(compute_guest_pass_setting(guest, mount->slot, compute_ct_check_bind(mount, err), err));
    }
    for (size_t i = 0; i < spec->n_device; i++)
        ATL_TRY(compute_guest_pass_setting(guest, spec->device[i]->slot,
                                           compute_ct_find_device(spec->device[i], &info, err), err));
    if (worker->driver != &compute_ct_real_driver)
        return ATL_OK;
    compute_guest_check_each_port(guest, spec->ports);
    return check_settings_of_liblxc(worker, plan, err);
}

enum atl_code compute_ct_check_start(struct compute_ct_task *worker, struct compute_check *check,
                                     struct atl_error *err)
{
    worker->guest.check = check;
    compute_guest_check_start_lock(&worker->guest, compute_ct_doc_lock(&worker->doc));
    const enum atl_code code =
        worker->doc.now->config->template_ && !check->is_import
            ? atl_fail(err, ATL_E_STATE, NULL,
                       ATL_CODED("ct-template-start", "you can't start a CT if it's a template"))
            : compute_ct_start_guest(worker, err);
    return compute_guest_pass(&worker->guest, code, err);
}

enum atl_code compute_ct_task_check(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    COMPUTE_CHECK_AT_EXIT struct compute_check check = {0};
    ATL_TRY(compute_ct_task_init_unlocked(&worker, task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    ATL_TRY(compute_ct_check_start(&worker, &check, err));
    return compute_guest_log_findings(&worker.guest, err);
}
