/* Proves, arms, feeds and disarms the machine's watchdog. */
#include "timer.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/lock.h"
#include "io/log.h"
#include "keeper.h"

constexpr int PROOF_RETRY_MS = 10000;

uint64_t watchdog_now_ms(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static enum atl_code check_deadline(uint64_t deadline_ms, struct atl_error *err)
{
    const uint64_t now_ms = watchdog_now_ms();
    if (now_ms >= deadline_ms)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "too late by %" PRIu64 " ms, the watchdog was not fed",
                        now_ms - deadline_ms);
    return ATL_OK;
}

/* --- the record of an armed device: "TIMEOUT_MS RESET_MS NAME" --- */

static enum atl_code write_record(const struct watchdog_timer *timer, struct atl_error *err)
{
    const struct watchdog_device *device = &timer->device;
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0644};
    ATL_FREE_AT_EXIT char *text =
        atl_format("%" PRIu32 " %" PRIu32 " %s", device->timeout_ms, device->reset_ms, device->name);
    return atl_fs_write(timer->record_path, text, strlen(text), &options, err);
}

static void read_record(struct watchdog_timer *timer)
{
    struct watchdog_device *device = &timer->device;
    char text[64];
    char *rest = text;
    (void)atl_fs_read_text(timer->record_path, text, sizeof text, NULL, NULL); /* empty on failure */
    device->timeout_ms = (uint32_t)strtoul(rest, &rest, 10);
    device->reset_ms = (uint32_t)strtoul(rest, &rest, 10);
    (void)atl_copy(device->name, sizeof device->name, rest + strspn(rest, " "));
    timer->is_armed = device->reset_ms != 0;
}

void watchdog_timer_init(struct watchdog_timer *timer, const char *path, const char *run_dir)
{
    *timer = (struct watchdog_timer){.path = path,
                                     .driver = watchdog_driver_of(path),
                                     .record_path = atl_format("%s/watchdog/armed", run_dir),
                                     .keeper_path = atl_format("%s/watchdog/keeper", run_dir),
                                     .device.fd = -1};
    read_record(timer);
}

void watchdog_timer_done(struct watchdog_timer *timer)
{
    free(timer->record_path);
    free(timer->keeper_path);
}

/* --- stopping --- */

bool watchdog_is_stuck(const struct watchdog_timer *timer)
{
    return !timer->is_armed && atl_lock_is_held(timer->keeper_path);
}

static enum atl_code fail_stuck(const struct watchdog_timer *timer, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL, "%s does not stop, so Atoll keeps feeding it", timer->path);
}

/* A device that does not stop goes to the keeper. If that fails too, it counts as armed: ha-lrm feeds it. */
static enum atl_code stop_device(struct watchdog_timer *timer, struct atl_error *err)
{
    (void)unlink(timer->record_path);
    timer->is_armed = false;
    if (timer->driver->stop(&timer->device, err) == ATL_OK)
        return ATL_OK;
    atl_log(ATL_ERROR, "not-disarmed", "%s: %s", timer->path, err->text);
    timer->proven_ms = 0;
    if (watchdog_start_keeper(timer->driver, &timer->device, timer->keeper_path))
        return fail_stuck(timer, err);
    timer->is_armed = true;
    (void)write_record(timer, NULL);
    return ATL_E_STATE;
}

/* --- the proof --- */

/* Runs the device for a moment. It has the long timeout when it stops, in case that fails. */
static enum atl_code try_timeout(struct watchdog_timer *timer, uint32_t timeout_ms, struct atl_error *err)
{
    const struct watchdog_driver *driver = timer->driver;
    ATL_TRY(driver->open(timer->path, &timer->device, err));
    const enum atl_code code = driver->start(&timer->device, timeout_ms, err);
    struct watchdog_device tried = timer->device;
    (void)driver->start(&timer->device, WATCHDOG_LONG_TIMEOUT_MS, NULL);
    ATL_TRY(stop_device(timer, err));
    tried.fd = -1;
    timer->device = tried;
    return code;
}

static enum atl_code run_proof(struct watchdog_timer *timer, uint32_t timeout_ms, struct atl_error *err)
{
    struct atl_error first = {0};
    /* A device that cannot count so far may still take the short timeout. */
    const enum atl_code code = try_timeout(timer, WATCHDOG_LONG_TIMEOUT_MS, &first);
    if (code != ATL_OK && code != ATL_E_INVALID) {
        *err = first;
        return code;
    }
    ATL_TRY(try_timeout(timer, timeout_ms, err));
    atl_log(ATL_NOTICE, "proven", "%s (%s) starts and stops; it resets this machine within %" PRIu32 " ms",
            timer->path, timer->device.name, timer->device.reset_ms);
    return ATL_OK;
}

static enum atl_code prove_device(struct watchdog_timer *timer, uint32_t timeout_ms, struct atl_error *err)
{
    const bool is_retry_due =
        timer->proof_error.code != ATL_OK && watchdog_now_ms() - timer->proof_at_ms >= PROOF_RETRY_MS;
    if (timer->proven_ms != timeout_ms || is_retry_due) {
        timer->proven_ms = timeout_ms;
        timer->proof_at_ms = watchdog_now_ms();
        timer->proof_error = (struct atl_error){0};
        if (run_proof(timer, timeout_ms, &timer->proof_error) == ATL_OK)
            timer->proof_error = (struct atl_error){0};
    }
    *err = timer->proof_error;
    return err->code;
}

enum atl_code watchdog_check(struct watchdog_timer *timer, uint32_t timeout_ms, struct atl_error *err)
{
    if (timer->is_armed)
        return ATL_OK;
    if (watchdog_is_stuck(timer))
        return fail_stuck(timer, err);
    const enum atl_code code = timer->driver->check(timer->path, err);
    if (code != ATL_OK)
        timer->proven_ms = 0; /* another device may take its place */
    if (code != ATL_OK || timeout_ms == 0)
        return code;
    if (timer->driver->needs_proof)
        return prove_device(timer, timeout_ms, err);
    timer->device.reset_ms = timeout_ms;
    return ATL_OK;
}

/* --- requests --- */

static enum atl_code start_device(struct watchdog_timer *timer, const struct atl_watchdog_request *request,
                                  struct atl_error *err)
{
    const struct watchdog_device proven = timer->device;
    ATL_TRY(timer->driver->start(&timer->device, request->timeout_ms, err));
    if (timer->driver->needs_proof && strcmp(proven.name, timer->device.name) != 0) {
        timer->proven_ms = 0;
        return atl_fail(err, ATL_E_STATE, NULL, "%s is another device than at its proof", timer->path);
    }
    if (request->reset_max_ms != 0 && timer->device.reset_ms > request->reset_max_ms)
        return atl_fail(err, ATL_E_RANGE, NULL, "%s needs %" PRIu32 " ms for a reset", timer->path,
                        timer->device.reset_ms);
    return write_record(timer, err);
}

enum atl_code watchdog_arm(struct watchdog_timer *timer, const struct atl_watchdog_request *request,
                           struct atl_error *err)
{
    if (timer->is_armed)
        return watchdog_feed(timer, request->deadline_ms, err);
    if (request->timeout_ms == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the request has no timeout");
    ATL_TRY(watchdog_check(timer, request->timeout_ms, err));
    ATL_TRY(check_deadline(request->deadline_ms, err));
    ATL_TRY(timer->driver->open(timer->path, &timer->device, err));
    const enum atl_code code = start_device(timer, request, err);
    if (code != ATL_OK) {
        ATL_TRY(stop_device(timer, err));
        return code;
    }
    timer->is_armed = true;
    atl_log(ATL_NOTICE, "armed", "%s (%s) resets this machine at most %" PRIu32 " ms after the last feed",
            timer->path, timer->device.name, timer->device.reset_ms);
    return ATL_OK;
}

enum atl_code watchdog_feed(struct watchdog_timer *timer, uint64_t deadline_ms, struct atl_error *err)
{
    if (!timer->is_armed)
        return atl_fail(err, ATL_E_STATE, NULL, "the watchdog is not armed");
    ATL_TRY(check_deadline(deadline_ms, err));
    if (timer->device.fd >= 0)
        return timer->driver->feed(&timer->device, err);
    ATL_TRY(timer->driver->open(timer->path, &timer->device, err));
    return timer->driver->start(&timer->device, timer->device.timeout_ms, err);
}

enum atl_code watchdog_disarm(struct watchdog_timer *timer, struct atl_error *err)
{
    if (!timer->is_armed)
        return ATL_OK;
    if (timer->device.fd < 0)
        ATL_TRY(watchdog_feed(timer, UINT64_MAX, err));
    ATL_TRY(stop_device(timer, err));
    atl_log(ATL_NOTICE, "disarmed", "%s is disarmed", timer->path);
    return ATL_OK;
}
