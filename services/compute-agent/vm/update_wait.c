/* Changes of a configuration that wait for a task: their own, or the conversion to a template. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "core/vm/update.h"
#include "guest/guest.h"
#include "node/barrier.h"
#include "vm/vm.h"

constexpr atl_ns CONVERSION_WAIT = 10 * ATL_SECOND;

struct compute_vm_wait {
    struct compute_vm_wait *next;
    struct compute_vm_module *qemu;
    struct atl_request *request;
    struct atl_timer *timer; /* NULL: waits until the task ends */
    char upid[ATL_UPID_MAX];
    void (*retry)(void *user); /* NULL: the task is the request's own */
    void *user;
};

static void wait_free(struct compute_vm_wait *wait)
{
    struct compute_vm_wait **link = &wait->qemu->waits;
    while (*link != wait)
        link = &(*link)->next;
    *link = wait->next;
    atl_timer_free(wait->timer);
    free(wait);
}

static void delay_over(void *user)
{
    struct compute_vm_wait *wait = user;
    auto reply = pb_task_task_ref();
    reply.upid = wait->upid;
    wait->timer = NULL;
    (void)atl_request_reply(wait->request, &reply.base);
    wait_free(wait);
}

void compute_vm_start_task_and_wait(struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__Work *spec, atl_ns delay)
{
    char id[16];
    struct atl_error error = {0};
    struct compute_vm_wait *wait = atl_new0(struct compute_vm_wait);
    *wait = (struct compute_vm_wait){.qemu = qemu, .request = request};
    (void)snprintf(id, sizeof id, "%" PRIu32, spec->vmid);
    if (compute_task_begin(qemu->compute, request, "qmconfig", id, &spec->base, wait->upid, &error) !=
        ATL_OK) {
        free(wait);
        atl_request_fail(request, &error, NULL);
        return;
    }
    atl_ns latest = atl_request_remaining(request) / 10 * 9; /* the caller must get the id in time */
    if (delay > 0)
        wait->timer =
            atl_loop_timer(qemu->compute->loop, delay < latest ? delay : latest, 0, delay_over, wait);
    wait->next = qemu->waits;
    qemu->waits = wait;
}

static void retry_request(struct compute_vm_wait *wait)
{
    const struct compute_vm_wait ended = *wait;
    wait_free(wait);
    ended.retry(ended.user);
}

static void conversion_takes_long(void *user)
{
    struct compute_vm_wait *wait = user;
    wait->timer = NULL;
    retry_request(wait);
}

bool compute_vm_wait_for_conversion(struct compute_vm_module *qemu, struct atl_request *request,
                                    uint32_t vmid, void (*retry)(void *user), void *user)
{
    size_t count = 0;
    const struct atl_task_info *tasks =
        compute_guest_active_tasks(qemu->compute, vmid, atl_request_arena(request), &count);
    size_t i = 0;
    while (i < count && strcmp(tasks[i].parts.type, "qmtemplate") != 0)
        i++;
    if (i == count)
        return false;
    struct compute_vm_wait *wait = atl_new0(struct compute_vm_wait);
    *wait = (struct compute_vm_wait){
        .next = qemu->waits, .qemu = qemu, .request = request, .retry = retry, .user = user};
    (void)atl_copy(wait->upid, sizeof wait->upid, tasks[i].upid);
    wait->timer = atl_loop_timer(qemu->compute->loop, CONVERSION_WAIT, 0, conversion_takes_long, wait);
    qemu->waits = wait;
    return true;
}

/* The worker has written the file, and the caller's next read must find that in the cache. */
static void send_reply(struct atl_request *request, const ProtobufCMessage *reply, void *)
{
    (void)atl_request_reply(request, reply);
}

static void answer_end(const struct compute_vm_wait *wait, const struct atl_task_info *info)
{
    struct atl_errors *errors = atl_arena_new(atl_request_arena(wait->request), struct atl_errors);
    struct atl_error error = {0};
    compute_task_pass_warnings(wait->qemu->compute, wait->upid, wait->request);
    if (info->reason == ATL_REASON_HOTPLUG_REFUSED)
        atl_task_read_errors(wait->qemu->compute->reader, wait->upid, errors);
    if (compute_task_succeeded(info)) {
        struct atl_arena *arena = atl_request_arena(wait->request);
        compute_after_barrier(wait->qemu->compute, wait->request,
                              wait->timer != NULL ? &pb_task_task_ref_new(arena)->base
                                                  : &pb_task_nothing_new(arena)->base,
                              send_reply, NULL);
    } else if (errors->count > 0) {
        (void)atl_fail(&error, ATL_E_INVALID, NULL, "Parameter verification failed.");
        atl_request_fail(wait->request, &error, errors);
    } else {
        const struct atl_error cause = {.code = info->reason == ATL_REASON_DIGEST_CHANGED ? ATL_E_CONFLICT
                                                                                          : ATL_E_STATE,
                                        .reason = info->reason};
        (void)atl_fail_from(&error, &cause, "%s", info->exit);
        atl_request_fail(wait->request, &error, NULL);
    }
}

void compute_vm_wait_ended(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    for (struct compute_vm_wait *wait = qemu->waits, *next = NULL; wait != NULL; wait = next) {
        next = wait->next;
        if (strcmp(wait->upid, info->upid) != 0)
            continue;
        if (wait->retry != NULL) {
            retry_request(wait);
            continue;
        }
        answer_end(wait, info);
        wait_free(wait);
    }
}

void compute_vm_waits_free(struct compute_vm_module *qemu)
{
    for (struct compute_vm_wait *wait = qemu->waits, *next = NULL; wait != NULL; wait = next) {
        next = wait->next;
        wait_free(wait); /* the bus frees the request */
    }
}
