/*
 * A deterministic fake container driver (tests/fakes/fake_guests.h). Its guests are files in RUN/lxc/fake/,
 * plus the guests that --fake-containers generates.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/ct/volume.h"
#include "drivers/lxc_driver.h"
#include "io/loop.h"
#include "tests/fakes/fake_guests.h"

constexpr int FAKE_FIRST = 200000; /* id of the first generated container */

static const uint64_t default_memory = UINT64_C(512) << 20;

static enum atl_code fake_open(const char *run_dir, bool agent, uint32_t fakes,
                               struct compute_ct_host *ret_host, struct atl_error *err)
{
    ATL_TRY(compute_ct_host_probe(run_dir, ret_host, err));
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/fake", ret_host->run_dir);
    if (mkdir(ret_host->run_dir, 0711) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", ret_host->run_dir, strerror(errno));
    ret_host->fakes = atl_new0(struct compute_fakes);
    return agent ? compute_fakes_create(folder, FAKE_FIRST, fakes, ret_host->fakes, err)
                 : compute_fakes_open(folder, ret_host->fakes, err);
}

static void fake_close(struct compute_ct_host *host)
{
    if (host->fakes != NULL)
        compute_fakes_done(host->fakes);
    free(host->fakes);
    host->fakes = NULL;
}

static size_t fake_list(const struct compute_ct_host *host, struct atl_arena *arena, uint32_t **ret_ids)
{
    struct compute_fake *guests = NULL;
    size_t count = 0;
    if (compute_fakes_list(host->fakes, arena, &guests, &count, NULL) != ATL_OK)
        return 0;
    uint32_t *ids = atl_arena_array(arena, uint32_t, count + 1);
    for (size_t i = 0; i < count; i++)
        ids[i] = guests[i].vmid;
    *ret_ids = ids;
    return count;
}

static bool fake_running(const struct compute_ct_host *host, uint32_t vmid, struct compute_ct_run *ret_run)
{
    struct compute_fake guest = compute_fakes_get(host->fakes, vmid);
    if (guest.state == COMPUTE_STOPPED)
        return false;
    *ret_run = (struct compute_ct_run){.init_start = (uint64_t)guest.started,
                                       .monitor_start = (uint64_t)guest.started};
    return true;
}

static enum atl_code fake_start(const struct compute_ct_host *host, uint32_t vmid,
                                const struct compute_ct_plan *, Atoll__Lxc__V1__StartSpec *,
                                struct atl_error *err)
{
    const struct compute_fake guest = {.vmid = vmid,
                                       .state = COMPUTE_RUNNING,
                                       .started = atl_clock_wall_seconds(),
                                       .memory = default_memory};
    ATL_TRY(compute_fakes_fault(host->fakes, "start", vmid, err));
    return compute_fakes_save(host->fakes, &guest, err);
}

/* Saves the guest's new state, unless a fault is injected for the action. */
static enum atl_code apply_action(const struct compute_ct_host *host, const char *action,
                                  const struct compute_fake *guest, struct atl_error *err)
{
    ATL_TRY(compute_fakes_fault(host->fakes, action, guest->vmid, err));
    return compute_fakes_save(host->fakes, guest, err);
}

static enum atl_code stop_guest(const struct compute_ct_host *host, const char *action, uint32_t vmid,
                                struct atl_error *err)
{
    struct compute_fake guest = compute_fakes_get(host->fakes, vmid);
    if (guest.state == COMPUTE_STOPPED)
        return ATL_OK; /* already stopped */
    guest.state = COMPUTE_STOPPED;
    return apply_action(host, action, &guest, err);
}

static enum atl_code fake_stop(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err)
{
    return stop_guest(host, "stop", vmid, err);
}

static enum atl_code fake_shutdown(const struct compute_ct_host *host, uint32_t vmid, int, atl_ns,
                                   bool (*stopped)(void *), void *, struct atl_error *err)
{
    (void)stopped;
    return stop_guest(host, "shutdown", vmid, err);
}

static enum atl_code require_running(const struct compute_fake *guest, struct atl_error *err)
{
    if (guest->state != COMPUTE_STOPPED)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "CT %" PRIu32 " not running", guest->vmid);
}

static enum atl_code fake_freeze(const struct compute_ct_host *host, uint32_t vmid, bool frozen,
                                 struct atl_error *err)
{
    struct compute_fake guest = compute_fakes_get(host->fakes, vmid);
    enum atl_code code = require_running(&guest, err);
    guest.state = frozen ? COMPUTE_PAUSED : COMPUTE_RUNNING;
    return code == ATL_OK ? apply_action(host, frozen ? "suspend" : "resume", &guest, err) : code;
}

static enum atl_code fake_limits(const struct compute_ct_host *host, uint32_t vmid,
                                 const Atoll__Lxc__V1__Config *config, const struct compute_ct_host_info *,
                                 struct atl_error *err)
{
    struct compute_fake guest = compute_fakes_get(host->fakes, vmid);
    enum atl_code code = require_running(&guest, err);
    guest.memory = (uint64_t)compute_ct_memory_bytes(config);
    return code == ATL_OK ? apply_action(host, "change", &guest, err) : code;
}

/* Ignores the archive: a simulated guest has no files. */
static enum atl_code fake_unpack(const struct compute_ct_host *host, uint32_t vmid,
                                 Atoll__Lxc__V1__UnpackSpec *, struct atl_buf *report, struct atl_error *err)
{
    atl_buf_text(report, "ostype unmanaged\n");
    return compute_fakes_fault(host->fakes, "unpack", vmid, err);
}

static enum atl_code fake_grow(const struct compute_ct_host *host, uint32_t vmid, const char *, const char *,
                               bool, struct atl_error *err)
{
    return compute_fakes_fault(host->fakes, "change", vmid, err);
}

static void fake_clean(const struct compute_ct_host *, uint32_t vmid)
{
    (void)vmid; /* no clean-up is needed */
}

static void fake_cpu_load(const struct compute_ct_host *, uint32_t, uint32_t *load)
{
    (void)load; /* simulated guests use no CPU */
}

/* Numbers that differ from guest to guest and stay the same from run to run. */
static void fake_use(const struct compute_ct_host *host, uint32_t vmid, const struct compute_ct_run *run,
                     const uint32_t *, size_t net_count, struct compute_ct_usage *ret_use)
{
    struct compute_fake guest = compute_fakes_get(host->fakes, vmid);
    uint64_t memory = guest.memory != 0 ? guest.memory : default_memory;
    int64_t uptime = atl_clock_wall_seconds() - (int64_t)run->init_start;
    *ret_use = (struct compute_ct_usage){.memory_bytes = memory / 2,
                                         .cpu_ns = (uint64_t)vmid * 1000000,
                                         .net_in_bytes = net_count * vmid,
                                         .net_out_bytes = net_count * vmid,
                                         .disk_bytes = (uint64_t)(vmid % 16) << 20,
                                         .disk_total_bytes = UINT64_C(1) << 30,
                                         .frozen = guest.state == COMPUTE_PAUSED,
                                         .uptime_s = uptime > 0 ? (uint64_t)uptime : 0};
}

static enum atl_code fake_interfaces(const struct compute_ct_run *, struct atl_arena *,
                                     Atoll__Lxc__V1__GetInterfacesReply *, struct atl_error *)
{
    return ATL_OK; /* none */
}

const struct compute_ct_driver compute_ct_fake_driver = {
    .name = "fake",
    .open = fake_open,
    .close = fake_close,
    .list = fake_list,
    .running = fake_running,
    .start = fake_start,
    .stop = fake_stop,
    .shutdown = fake_shutdown,
    .freeze = fake_freeze,
    .limits = fake_limits,
    .unpack = fake_unpack,
    .grow = fake_grow,
    .clean = fake_clean,
    .cpu_load = fake_cpu_load,
    .use = fake_use,
    .interfaces = fake_interfaces,
};
