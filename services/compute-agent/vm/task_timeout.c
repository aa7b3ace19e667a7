/* The `timeout` of a start or a stop. */
#include "vm/task_timeout.h"

#include <errno.h>
#include <time.h>

#include "io/thread.h"

static void *watch_deadline(void *user)
{
    struct compute_vm_timeout *limit = user;
    const struct compute_vm_task *worker = limit->worker;
    struct timespec end;
    (void)clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += worker->spec->timeout_s;
    while (sem_clockwait(&limit->done, CLOCK_MONOTONIC, &end) != 0) {
        if (errno == EINTR)
            continue;
        limit->expired = true;
        (void)worker->driver->abandon(worker->hypervisor, worker->spec->vmid, NULL);
        end.tv_sec++; /* again in a second: the process may not exist yet */
    }
    return NULL;
}

void compute_vm_timeout_begin(struct compute_vm_timeout *limit, const struct compute_vm_task *worker)
{
    *limit = (struct compute_vm_timeout){0};
    if (!worker->spec->has_timeout_s || worker->spec->timeout_s <= 0 ||
        worker->spec->timeout_s > COMPUTE_WAIT_MAX_S)
        return;
    limit->worker = worker;
    (void)sem_init(&limit->done, 0, 0);
    int failed = atl_thread_start(&limit->thread, watch_deadline, limit);
    atl_assert(failed == 0); /* fatal, like running out of memory */
}

bool compute_vm_timeout_end(struct compute_vm_timeout *limit)
{
    if (limit->worker == NULL)
        return false;
    (void)sem_post(&limit->done);
    (void)pthread_join(limit->thread, NULL);
    (void)sem_destroy(&limit->done);
    return limit->expired;
}
