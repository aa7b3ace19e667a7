/*
 * A deterministic fake hypervisor (tests/fakes/fake_guests.h). Its guests are files in STATE/fake-engine/,
 * plus the guests that --fake-guests generates.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <time.h>
#include <unistd.h>

#include "drivers/driver.h"
#include "io/loop.h"
#include "tests/fakes/fake_guests.h"

struct fake {
    struct compute_fakes guests;
    int notify;
};

static void fake_close(void *self)
{
    struct fake *fake = self;
    if (fake == NULL)
        return;
    if (fake->notify >= 0)
        (void)close(fake->notify); /* read-only */
    compute_fakes_done(&fake->guests);
    free(fake);
}

static enum atl_code fake_open(const struct compute_driver_options *options, void **ret_self,
                               struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/fake-engine", options->state_dir);
    struct fake *fake = atl_new0(struct fake);
    fake->notify = -1;
    enum atl_code code = options->watch ? compute_fakes_create(folder, options->fake_first,
                                                               options->fake_guests, &fake->guests, err)
                                        : compute_fakes_open(folder, &fake->guests, err);
    if (code != ATL_OK) {
        fake_close(fake);
        return code;
    }
    if (options->watch) {
        fake->notify = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
        (void)inotify_add_watch(fake->notify, folder,
                                IN_MOVED_TO | IN_DELETE); /* on failure, changes are noticed later */
    }
    *ret_self = fake;
    return ATL_OK;
}

static enum atl_code fake_state(void *self, uint32_t vmid, enum compute_state *ret_state, struct atl_error *)
{
    const struct fake *fake = self;
    *ret_state = compute_fakes_get(&fake->guests, vmid).state;
    return ATL_OK;
}

static struct compute_pause fake_why_paused(void *, uint32_t)
{
    return (struct compute_pause){.cause = COMPUTE_PAUSE_USER};
}

/* Fails if the guest is stopped or a fault is injected for the action. */
static enum atl_code get_running_guest(const struct fake *fake, const char *action, uint32_t vmid,
                                       struct compute_fake *ret_guest, struct atl_error *err)
{
    *ret_guest = compute_fakes_get(&fake->guests, vmid);
    if (ret_guest->state == COMPUTE_STOPPED)
        return atl_fail(err, ATL_E_ABSENT, NULL, "VM %" PRIu32 " not running", vmid);
    return compute_fakes_fault(&fake->guests, action, vmid, err);
}

static enum atl_code change_state(const struct fake *fake, const char *action, uint32_t vmid,
                                  enum compute_state state, struct atl_error *err)
{
    struct compute_fake guest;
    enum atl_code code = get_running_guest(fake, action, vmid, &guest, err);
    guest.state = state;
    return code == ATL_OK ? compute_fakes_save(&fake->guests, &guest, err) : code;
}

static enum atl_code fake_start(void *self, uint32_t vmid, const char *xml, bool paused,
                                struct atl_error *err)
{
    const struct fake *fake = self;
    atl_assert(xml != NULL);
    const struct compute_fake guest = {
        .vmid = vmid, .state = paused ? COMPUTE_PAUSED : COMPUTE_RUNNING, .started = (int64_t)time(NULL)};
    ATL_TRY(compute_fakes_fault(&fake->guests, "start", vmid, err));
    return compute_fakes_save(&fake->guests, &guest, err);
}

static enum atl_code fake_stop(void *self, uint32_t vmid, struct atl_error *err)
{
    return change_state(self, "stop", vmid, COMPUTE_STOPPED, err);
}

static enum atl_code fake_shutdown(void *self, uint32_t vmid, bool, struct atl_error *err)
{
    return change_state(self, "shutdown", vmid, COMPUTE_STOPPED, err);
}

static enum atl_code fake_reset(void *self, uint32_t vmid, struct atl_error *err)
{
    return change_state(self, "reset", vmid, COMPUTE_RUNNING, err);
}

static enum atl_code fake_suspend(void *self, uint32_t vmid, struct atl_error *err)
{
    return change_state(self, "suspend", vmid, COMPUTE_PAUSED, err);
}

static enum atl_code fake_resume(void *self, uint32_t vmid, struct atl_error *err)
{
    return change_state(self, "resume", vmid, COMPUTE_RUNNING, err);
}

static enum atl_code fake_agent(void *self, uint32_t vmid, const char *command, int, char **ret_answer,
                                struct atl_error *err)
{
    struct compute_fake guest;
    ATL_TRY(get_running_guest(self, "agent", vmid, &guest, err));
    if (strstr(command, "guest-ping") == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "guest agent: a simulated guest supports only ping");
    *ret_answer = atl_strdup("{\"return\":{}}");
    return ATL_OK;
}

static enum atl_code fake_monitor(void *self, uint32_t vmid, const char *command, char **ret_answer,
                                  struct atl_error *err)
{
    struct compute_fake guest;
    ATL_TRY(get_running_guest(self, "agent", vmid, &guest, err));
    *ret_answer = atl_format("simulated: %s", command);
    return ATL_OK;
}

static enum atl_code fake_resize(void *self, uint32_t vmid, const char *, uint64_t, struct atl_error *err)
{
    struct compute_fake guest;
    return get_running_guest(self, "change", vmid, &guest, err);
}

static enum atl_code fake_device(void *self, uint32_t vmid, enum compute_device_action, const char *,
                                 struct atl_error *err)
{
    struct compute_fake guest;
    return get_running_guest(self, "change", vmid, &guest, err);
}

static enum atl_code fake_set_vcpus(void *self, uint32_t vmid, uint32_t, struct atl_error *err)
{
    struct compute_fake guest;
    return get_running_guest(self, "change", vmid, &guest, err);
}

static enum atl_code fake_cpu_limits(void *self, uint32_t vmid, uint64_t, uint64_t, struct atl_error *err)
{
    struct compute_fake guest;
    return get_running_guest(self, "change", vmid, &guest, err);
}

/* Numbers that differ from guest to guest and stay the same from run to run. */
static struct compute_sample sample_of(const struct compute_fake *guest)
{
    uint64_t memory = (uint64_t)(1 + guest->vmid % 16) << 30;
    int64_t age_s = atl_clock_wall_seconds() - guest->started;
    return (struct compute_sample){.vmid = guest->vmid,
                                   .state = guest->state,
                                   .pause = {.cause = COMPUTE_PAUSE_USER},
                                   .process = {.started_ms = atl_clock_boot() / ATL_MS - age_s * 1000},
                                   .vcpus = 1 + guest->vmid % 8,
                                   .cpu_ns = (uint64_t)guest->vmid * 1000000,
                                   .maxmem = memory,
                                   .mem = memory / 2,
                                   .memhost = memory / 2,
                                   .balloon = memory};
}

static enum atl_code fake_sample(void *self, struct atl_arena *arena, struct compute_sample **ret_samples,
                                 size_t *ret_count, struct atl_error *err)
{
    const struct fake *fake = self;
    struct compute_fake *guests = NULL;
    size_t count = 0;
    if (compute_fakes_list(&fake->guests, arena, &guests, &count, err) != ATL_OK)
        return ATL_E_UNAVAILABLE;
    struct compute_sample *samples = atl_arena_array(arena, struct compute_sample, count + 1);
    for (size_t i = 0; i < count; i++)
        samples[i] = sample_of(&guests[i]);
    *ret_samples = samples;
    *ret_count = count;
    return ATL_OK;
}

static void fake_wait(void *self, int timeout_ms, int stop_fd)
{
    const struct fake *fake = self;
    char events[4096];
    struct pollfd waits[] = {{.fd = fake->notify, .events = POLLIN}, {.fd = stop_fd, .events = POLLIN}};
    if (poll(waits, ATL_COUNT(waits), timeout_ms) > 0 && waits[0].revents != 0)
        (void)!read(fake->notify, events, sizeof events); /* which guest it was does not matter */
}

const struct compute_driver compute_fake_driver = {
    .name = "fake",
    .is_fake = true,
    .open = fake_open,
    .close = fake_close,
    .state = fake_state,
    .why_paused = fake_why_paused,
    .start = fake_start,
    .stop = fake_stop,
    .abandon = fake_stop,
    .shutdown = fake_shutdown,
    .reset = fake_reset,
    .suspend = fake_suspend,
    .resume = fake_resume,
    .agent = fake_agent,
    .monitor = fake_monitor,
    .resize = fake_resize,
    .device = fake_device,
    .set_vcpus = fake_set_vcpus,
    .cpu_limits = fake_cpu_limits,
    .sample = fake_sample,
    .wait = fake_wait,
};
