/* The type lvm: logical volumes with all their space, and without snapshots. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>

#include "drivers/lvm.h"
#include "io/fs.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/storage/wipe_rate.h"

static enum atl_code lvm_status(struct worker_call *call, struct atl_error *err)
{
    const char *const words[] = {
        "vgs", "--noheadings", "--units=b", "--nosuffix", "--options=vg_size,vg_free", call->settings->vgname,
        NULL};
    char *report = NULL;
    ATL_TRY(worker_lvm_run(call, words, &report, err));
    const uint64_t total_bytes = strtoull(report, &report, 10);
    const uint64_t free_bytes = strtoull(report, NULL, 10);
    Atoll__Storage__V1__WorkerStatus *status = call->out->status = pb_storage_worker_status_new(call->arena);
    pb_storage_worker_status_set_total_bytes(status, total_bytes);
    pb_storage_worker_status_set_used_bytes(status, total_bytes - free_bytes);
    pb_storage_worker_status_set_avail_bytes(status, free_bytes);
    pb_storage_worker_status_set_needs_lock(status, call->settings->shared);
    pb_storage_worker_status_set_wipes(status, call->settings->shared && call->settings->saferemove);
    return ATL_OK;
}

static enum atl_code lvm_scan(struct worker_call *call, struct atl_error *err)
{
    char *report = NULL;
    ATL_TRY(
        worker_lvm_run_on(call, NULL, ATL_ARGS("vgs", "--noheadings", "--options=vg_name"), &report, err));
    worker_findings_read(WORKER_NAMES, report, call->arena, call->out);
    return ATL_OK;
}

/* Marks a volume that this host has not completed yet. */
static const char *draft_tag(const struct worker_call *call)
{
    struct utsname host = {0};
    (void)uname(&host); /* it cannot fail */
    return atl_arena_format(call->arena, "atoll-from-%s.", host.nodename);
}

/* A node that returns after a failure removes its drafts. Another node may use the same name by then. */
static bool is_foreign_draft(const struct worker_call *call, const struct worker_lv *lv)
{
    return atl_text_begins(lv->name, "new-") && strstr(lv->tags, "atoll-from-") != NULL &&
           strstr(lv->tags, draft_tag(call)) == NULL;
}

/* The tag is the one that tagged_only selects. The agent clears the volume. */
static enum atl_code lvm_create(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->vgname, "vgname", err) != ATL_OK)
        return ATL_E_INVALID;
    if (call->settings->shared)
        return WORKER_LVM(call, err, "lvcreate", "--yes", "--wipesignatures=y", "--setautoactivation=n",
                          "--size", worker_lvm_size(call), "--addtag",
                          atl_arena_format(call->arena, "pve-vm-%" PRIu32, call->in->vmid), "--addtag",
                          draft_tag(call), "--name", call->in->volume, call->settings->vgname);
    return WORKER_LVM(call, err, "lvcreate", "--yes", "--wipesignatures=y", "--size", worker_lvm_size(call),
                      "--addtag", atl_arena_format(call->arena, "pve-vm-%" PRIu32, call->in->vmid), "--name",
                      call->in->volume, call->settings->vgname);
}

/* Waits until `rate` bytes per second allow the first `done` bytes. rate 0: no limit. */
static void keep_rate(atl_ns began, uint64_t done, uint64_t rate)
{
    if (rate == 0)
        return;
    const atl_ns ahead = began + (atl_ns)((double)done / (double)rate * ATL_SECOND) - atl_clock_monotonic();
    if (ahead <= 0)
        return;
    worker_expect(ahead + ATL_MINUTE);
    (void)atl_wait_sleep(ahead, NULL);
}

static enum atl_code write_zeros(const struct worker_call *call, uint64_t size_bytes, struct atl_error *err)
{
    const int64_t step_mib =
        call->settings->has_saferemove_stepsize ? call->settings->saferemove_stepsize : 32;
    const uint64_t step = (uint64_t)step_mib << 20;
    const atl_ns began = atl_clock_monotonic();
    uint64_t rate = 0;
    if (!atl_wipe_rate_from_text(call->settings->saferemove_throughput, &rate))
        return atl_fail(err, ATL_E_INVALID, "saferemove_throughput", "is not a number of bytes per second");
    ATL_CLOSE_AT_EXIT int fd = open(call->out->path, O_WRONLY | O_CLOEXEC);
    for (uint64_t at = 0; at < size_bytes; at += step) {
        uint64_t range[2] = {at, size_bytes - at < step ? size_bytes - at : step};
        keep_rate(began, at, rate);
        if (fd < 0 || ioctl(fd, BLKZEROOUT, range) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot overwrite '%s': %s", call->out->path,
                            strerror(errno));
        worker_progress((double)at / (double)size_bytes);
    }
    return ATL_OK;
}

static enum atl_code lvm_unprotect(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    if (lv->is_writable)
        return ATL_OK;
    return WORKER_LVM(call, err, "lvchange", "--permission=rw", worker_lvm_full_name(call, lv->name));
}

/* The deactivation fails if a guest has the volume open. */
static enum atl_code lvm_wipe(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    ATL_TRY(worker_lvm_deactivate(call, err));
    if (!lv->is_writable && !call->settings->shared)
        ATL_TRY(lvm_unprotect(call, err));
    ATL_TRY(worker_lvm_activate(call, err));
    return write_zeros(call, lv->size_bytes, err);
}

/* On a shared group, the agent has sent `wipe` before it took the lock. */
static enum atl_code lvm_remove(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    if (is_foreign_draft(call, lv))
        return atl_fail(err, ATL_E_ABSENT, NULL, "another node is creating '%s'", lv->name);
    if (call->settings->saferemove && !call->settings->shared)
        ATL_TRY(lvm_wipe(call, err));
    return WORKER_LVM(call, err, "lvremove", "--yes", worker_lvm_full_name(call, lv->name));
}

const struct worker_verb worker_lvm[] = {
    {ATL_VERB_STATUS, lvm_status},
    {ATL_VERB_SCAN, lvm_scan},
    {ATL_VERB_LIST, worker_lvm_list},
    {ATL_VERB_INSPECT, worker_lvm_inspect},
    {ATL_VERB_CREATE, lvm_create},
    {ATL_VERB_REMOVE, lvm_remove},
    {ATL_VERB_WIPE, lvm_wipe},
    {ATL_VERB_UNPROTECT, lvm_unprotect},
    {ATL_VERB_RESIZE, worker_lvm_resize},
    {ATL_VERB_RENAME, worker_lvm_rename},
    {ATL_VERB_ACTIVATE, worker_lvm_activate},
    {ATL_VERB_DEACTIVATE, worker_lvm_deactivate},
    {ATL_VERB_PROTECT, worker_lvm_protect},
    {0},
};
