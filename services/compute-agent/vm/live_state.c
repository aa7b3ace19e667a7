/*
 * Refreshes a guest's state for methods that must not lag behind a task that has just ended. A thread queries
 * the hypervisor; if the state differs from the last sample, it samples all guests again. A request waits
 * only briefly for that thread, and then gets the last sample.
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "vm/vm.h"

static const atl_ns state_within = 2 * ATL_SECOND;
static const atl_ns sample_within = 8 * ATL_SECOND; /* each QEMU that has begun to hang costs 3 s */

struct refresh_op {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_vm_module *qemu;
    struct atl_request *request;   /* NULL once `then` has it */
    const ProtobufCMessage *input; /* lives as long as the request */
    atl_handler_fn *then;
    uint32_t vmid;
    enum compute_state cached_state;
    bool incomplete; /* the last sample was taken while the guest was starting */
    struct atl_arena arena;
    struct compute_sample *samples;
    size_t count;
    bool sampled;
    atomic_bool has_state; /* the hypervisor has answered the first call */
};

static void run_refresh(struct compute_job *job, const struct compute_driver *driver, void *self)
{
    struct refresh_op *refresh_op = (struct refresh_op *)job;
    enum compute_state state = refresh_op->cached_state;
    job->code = driver->state(self, refresh_op->vmid, &state, &job->error);
    refresh_op->has_state = true;
    if (job->code != ATL_OK || (state == refresh_op->cached_state && !refresh_op->incomplete))
        return;
    job->code =
        driver->sample(self, &refresh_op->arena, &refresh_op->samples, &refresh_op->count, &job->error);
    refresh_op->sampled = job->code == ATL_OK;
}

static void free_refresh(struct refresh_op *refresh_op)
{
    atl_arena_done(&refresh_op->arena);
    free(refresh_op);
}

static void continue_request(struct refresh_op *refresh_op)
{
    struct atl_request *request = ATL_STEAL(refresh_op->request);
    atl_request_hold(request, 0, NULL, NULL);
    refresh_op->then(request, refresh_op->input, refresh_op->qemu);
}

static void on_sample_overdue(struct atl_request *, bool, void *user)
{
    continue_request(user);
}

static void on_state_overdue(struct atl_request *request, bool cancelled, void *user)
{
    struct refresh_op *refresh_op = user;
    if (!cancelled && refresh_op->has_state) {
        atl_request_hold(request, sample_within, on_sample_overdue, refresh_op);
        return;
    }
    if (!cancelled)
        compute_hypervisor_note_silence(refresh_op->qemu->hypervisor);
    continue_request(refresh_op);
}

static void on_refreshed(struct compute_job *job)
{
    struct refresh_op *refresh_op = (struct refresh_op *)job;
    if (refresh_op->sampled)
        compute_vm_store_samples(refresh_op->samples, refresh_op->count, refresh_op->qemu);
    /* A sample from before this job may have replaced the state that the job has confirmed. */
    const bool is_outdated = job->code == ATL_OK && !refresh_op->sampled &&
                             compute_vm_state(refresh_op->qemu, refresh_op->vmid) != refresh_op->cached_state;
    if (refresh_op->request != NULL && is_outdated) {
        atl_request_hold(refresh_op->request, 0, NULL, NULL);
        compute_vm_refresh_state(refresh_op->qemu, refresh_op->request, refresh_op->input, refresh_op->vmid,
                                 refresh_op->then);
    } else if (refresh_op->request != NULL) {
        continue_request(refresh_op); /* also after an error */
    }
    free_refresh(refresh_op);
}

static void discard_refresh(struct compute_job *job)
{
    free_refresh((struct refresh_op *)job); /* the bus frees the request */
}

void compute_vm_refresh_state(struct compute_vm_module *qemu, struct atl_request *request,
                              const ProtobufCMessage *input, uint32_t vmid, atl_handler_fn *then)
{
    struct refresh_op *refresh_op = atl_new0(struct refresh_op);
    refresh_op->job.run = run_refresh;
    refresh_op->job.done = on_refreshed;
    refresh_op->job.drop = discard_refresh;
    refresh_op->qemu = qemu;
    refresh_op->request = request;
    refresh_op->input = input;
    refresh_op->then = then;
    refresh_op->vmid = vmid;
    refresh_op->cached_state = compute_vm_state(qemu, vmid);
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    refresh_op->incomplete = vm != NULL && vm->sample.memhost == 0 && !vm->sample.unresponsive;
    if (qemu->up && !compute_hypervisor_is_silent(qemu->hypervisor) &&
        compute_guest_file(qemu->compute, &compute_vm_kind, vmid) != NULL &&
        compute_hypervisor_call(qemu->hypervisor, &refresh_op->job, NULL) == ATL_OK) {
        atl_request_hold(request, state_within, on_state_overdue, refresh_op);
        return;
    }
    free_refresh(refresh_op);
    then(request, input, qemu);
}
