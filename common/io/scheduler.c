/* Runs passes over scheduled work; see scheduler.h. */
#include "io/scheduler.h"

#include <stdlib.h>

constexpr int CLOCK_CHECK_S = 10;

struct atl_scheduler {
    struct atl_loop *loop;
    atl_scheduler_fn *fn;
    void *user;
    int64_t period_s;
    int64_t passed_at;
    int64_t due_at;
    struct atl_timer *clock_timer;
    struct atl_timer *wake_timer;
    atl_ns wake_at; /* monotonic; valid with wake_timer */
};

static void on_clock(void *user);

static void watch_clock(struct atl_scheduler *scheduler, int64_t now)
{
    int64_t delay_s = scheduler->due_at - now < CLOCK_CHECK_S ? scheduler->due_at - now : CLOCK_CHECK_S;
    atl_timer_free(scheduler->clock_timer);
    scheduler->clock_timer =
        atl_loop_timer(scheduler->loop, (delay_s > 1 ? delay_s : 1) * ATL_SECOND, 0, on_clock, scheduler);
}

static void plan_pass(struct atl_scheduler *scheduler, int64_t now, int64_t next)
{
    scheduler->passed_at = now;
    scheduler->due_at = next != 0 && next < now + scheduler->period_s ? next : now + scheduler->period_s;
    watch_clock(scheduler, now);
}

static void run_pass(struct atl_scheduler *scheduler)
{
    int64_t now = atl_clock_wall_seconds();
    atl_timer_free(ATL_STEAL(scheduler->wake_timer));
    plan_pass(scheduler, now, scheduler->fn(now, scheduler->user));
}

static void on_clock(void *user)
{
    struct atl_scheduler *scheduler = user;
    int64_t now = atl_clock_wall_seconds();
    scheduler->clock_timer = NULL; /* a one-shot timer frees itself */
    if (now >= scheduler->due_at || now < scheduler->passed_at)
        run_pass(scheduler);
    else
        watch_clock(scheduler, now);
}

static void on_wake(void *user)
{
    struct atl_scheduler *scheduler = user;
    scheduler->wake_timer = NULL;
    run_pass(scheduler);
}

void atl_scheduler_wake(struct atl_scheduler *scheduler, atl_ns delay)
{
    atl_ns at = atl_loop_now(scheduler->loop) + delay;
    if (scheduler->wake_timer != NULL && scheduler->wake_at <= at)
        return;
    atl_timer_free(scheduler->wake_timer);
    scheduler->wake_at = at;
    scheduler->wake_timer = atl_loop_timer(scheduler->loop, delay, 0, on_wake, scheduler);
}

struct atl_scheduler *atl_scheduler_new(struct atl_loop *loop, int64_t period_s, atl_scheduler_fn *fn,
                                        void *user)
{
    struct atl_scheduler *scheduler = atl_new0(struct atl_scheduler);
    *scheduler = (struct atl_scheduler){.loop = loop, .fn = fn, .user = user, .period_s = period_s};
    plan_pass(scheduler, atl_clock_wall_seconds(), 0);
    return scheduler;
}

void atl_scheduler_free(struct atl_scheduler **scheduler)
{
    if (*scheduler == NULL)
        return;
    atl_timer_free((*scheduler)->clock_timer);
    atl_timer_free((*scheduler)->wake_timer);
    free(ATL_STEAL(*scheduler));
}
