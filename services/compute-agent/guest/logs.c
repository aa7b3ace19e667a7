/* Answers requests for the logs of guests, and removes the logs of guests that have left the node. */
#include "guest/logs.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/guest_log.h"
#include "io/scheduler.h"
#include "pure/base/text.h"

constexpr int64_t SWEEP_PERIOD_S = 3600;
constexpr int64_t ORPHAN_AGE_S = 7 * 86400; /* the guest may return from the bin or from another node */

char *compute_guest_log_folder(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                               uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_file *file = compute_guest_file(compute, kind, vmid);
    return file != NULL ? compute_log_folder(compute->options.state_dir, vmid, file->bytes, file->size, arena)
                        : NULL;
}

enum atl_code compute_guest_reply_log(const struct compute_agent *compute,
                                      const struct compute_guest_kind *kind, struct atl_request *request,
                                      const Atoll__Guest__V1__LogRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Guest__V1__LogPart part;
    if (compute_guest_require_file(compute, kind, in->vmid, err) == NULL)
        return ATL_E_ABSENT;
    ATL_TRY(
        compute_log_read(compute_guest_log_folder(compute, kind, in->vmid, arena), in, arena, &part, err));
    return atl_request_reply(request, &part.base);
}

static void remove_if_orphaned(const struct compute_agent *compute, const char *name, int64_t now)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t vmid = (uint32_t)strtoul(name, NULL, 10);
    const char *folder =
        atl_arena_format(&arena, "%s/%s", compute_log_top(compute->options.state_dir, &arena), name);
    const char *file = atl_arena_format(&arena, "%s/" COMPUTE_LOG_FILE, folder);
    struct stat info;
    if (vmid == 0 || atl_text_is(folder, compute_guest_log_folder(compute, &compute_ct_kind, vmid, &arena)) ||
        atl_text_is(folder, compute_guest_log_folder(compute, &compute_vm_kind, vmid, &arena)) ||
        (stat(file, &info) == 0 && now - info.st_mtime < ORPHAN_AGE_S))
        return;
    compute_log_remove(folder);
}

static int64_t sweep_logs(int64_t now, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_agent *compute = user;
    DIR *top = atl_tree_cache_ready(compute->tree_cache)
                   ? opendir(compute_log_top(compute->options.state_dir, &arena))
                   : NULL;
    if (top == NULL)
        return 0;
    for (const struct dirent *entry = readdir(top); entry != NULL; entry = readdir(top))
        remove_if_orphaned(compute, entry->d_name, now);
    (void)closedir(top); /* read-only */
    return 0;
}

static enum atl_code open_logs(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct atl_scheduler *sweeps = atl_scheduler_new(compute->loop, SWEEP_PERIOD_S, sweep_logs, compute);
    atl_scheduler_wake(sweeps, 5 * ATL_SECOND);
    *ret_self = sweeps;
    return ATL_OK;
}

static void close_logs(void *self)
{
    struct atl_scheduler *sweeps = self;
    atl_scheduler_free(&sweeps);
}

const struct compute_module compute_logs_module = {.name = "logs", .open = open_logs, .close = close_logs};
