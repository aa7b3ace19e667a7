/* Predicts which nodes cannot provide the processor of a running VM; see processors.h. */
#include "migration/processors.h"

#include <stdlib.h>

#include "atoll/qemu/v1/migrate.atl.h"
#include "pure/codec/pack.h"
#include "vm/processor.h"

/* No guest has this id. It limits the probes to one thread. */
constexpr int PROBE_QUEUE = 11;

static const atl_ns read_within = 5 * ATL_SECOND;
static const atl_ns offer_within = 5 * ATL_SECOND;

struct processor_job {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct atl_arena arena;
    const Atoll__Qemu__V1__Processor *guest; /* the input of a probe */
    const char *accel;
    Atoll__Qemu__V1__Processor *result;
    struct atl_request *request;  /* of a probe; only for the loop */
    struct comparison_op *reader; /* NULL after its timeout; only for the loop */
    struct atl_timer *timer;
};

static void free_processor_job(struct compute_job *job)
{
    struct processor_job *own = (struct processor_job *)job;
    atl_timer_free(own->timer);
    atl_arena_done(&own->arena);
    free(own);
}

static const Atoll__Qemu__V1__Processor *copy_processor(const Atoll__Qemu__V1__Processor *processor,
                                                        struct atl_arena *arena)
{
    return atl_repack(&processor->base, &atl_msg_qemu_v1_Processor, arena);
}

/* --- the target --- */

static void run_probe(struct compute_job *job, const struct compute_driver *, void *)
{
    struct processor_job *own = (struct processor_job *)job;
    job->code = compute_processor_probe(own->guest, own->accel, &own->arena, &own->result, &job->error);
}

static void on_probed(struct compute_job *job)
{
    const struct processor_job *own = (struct processor_job *)job;
    if (job->code == ATL_OK)
        (void)atl_request_reply(own->request, &own->result->base);
    else
        atl_request_fail(own->request, &job->error, NULL);
    free_processor_job(job);
}

enum atl_code compute_move_offer_processor(struct compute_vm_module *qemu, struct atl_request *request,
                                           const Atoll__Qemu__V1__Processor *guest, struct atl_error *err)
{
    if (qemu->accel == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the node is still testing KVM");

    struct processor_job *own = atl_new0(struct processor_job);
    own->job = (struct compute_job){
        .run = run_probe, .done = on_probed, .drop = free_processor_job, .guest = PROBE_QUEUE};
    own->guest = copy_processor(guest, &own->arena);
    own->accel = qemu->accel;
    own->request = request;
    const enum atl_code code = compute_hypervisor_call(qemu->hypervisor, &own->job, err);
    if (code != ATL_OK)
        free_processor_job(&own->job);
    return code;
}

/* --- the source --- */

struct comparison_op { /* in the request's arena */
    struct atl_bus *bus;
    struct atl_request *request;
    const Atoll__Qemu__V1__Processor *guest;
    struct compute_processor_verdict *verdicts;
    size_t waiting;
    void (*then)(void *user);
    void *user;
};

struct offer_call {
    struct comparison_op *op;
    struct compute_processor_verdict *verdict;
};

static void on_offer(const struct atl_reply *reply, void *user)
{
    const struct offer_call *call = user;
    struct comparison_op *op = call->op;
    if (reply->code == ATL_OK)
        call->verdict->loss = compute_processor_find_loss(op->guest, (const void *)reply->output,
                                                          atl_request_arena(op->request));
    else
        atl_request_warn(op->request, "the processor of node '%s' was not checked: %s", call->verdict->node,
                         reply->error.text);
    if (--op->waiting == 0)
        op->then(op->user);
}

static void ask_nodes(struct comparison_op *op, const Atoll__Qemu__V1__Processor *guest)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    op->guest = copy_processor(guest, arena);
    for (struct compute_processor_verdict *verdict = op->verdicts; verdict->node != NULL; verdict++) {
        const struct offer_call call = {.op = op, .verdict = verdict};
        const struct atl_call_options options = {.deadline = offer_within, .node = verdict->node};
        op->waiting++;
        (void)atl_bus_call(op->bus, &atl_rpc_qemu_v1_Migration_OfferProcessor, &op->guest->base, &options,
                           on_offer, atl_arena_copy(arena, &call, sizeof call));
    }
}

static void give_up_comparison(const struct comparison_op *op, const char *cause)
{
    atl_request_warn(op->request, "the processors of the nodes were not checked: %s", cause);
    op->then(op->user);
}

static void run_read(struct compute_job *job, const struct compute_driver *driver, void *self)
{
    struct processor_job *own = (struct processor_job *)job;
    const struct compute_processor_domain domain = {driver, self, job->guest, &own->arena};
    job->code = compute_processor_read(&domain, &own->result, &job->error);
}

static void on_read(struct compute_job *job)
{
    const struct processor_job *own = (struct processor_job *)job;
    if (own->reader != NULL && job->code == ATL_OK)
        ask_nodes(own->reader, own->result);
    else if (own->reader != NULL)
        give_up_comparison(own->reader, job->error.text);
    free_processor_job(job);
}

static void on_read_timeout(void *user)
{
    struct processor_job *own = user;
    own->timer = NULL;
    give_up_comparison(ATL_STEAL(own->reader), "the guest's QEMU does not answer");
}

void compute_move_compare_processors(struct compute_vm_module *qemu, struct atl_request *request,
                                     uint32_t vmid, struct compute_processor_verdict *verdicts,
                                     void (*then)(void *user), void *user)
{
    if (verdicts[0].node == NULL) {
        then(user);
        return;
    }

    struct comparison_op *op = atl_arena_new(atl_request_arena(request), struct comparison_op);
    *op = (struct comparison_op){
        .bus = qemu->compute->bus, .request = request, .verdicts = verdicts, .then = then, .user = user};
    struct processor_job *own = atl_new0(struct processor_job);
    struct atl_error error = {0};
    own->job =
        (struct compute_job){.run = run_read, .done = on_read, .drop = free_processor_job, .guest = vmid};
    own->reader = op;
    own->timer = atl_loop_timer(qemu->compute->loop, read_within, 0, on_read_timeout, own);
    if (compute_hypervisor_call(qemu->hypervisor, &own->job, &error) == ATL_OK)
        return;
    free_processor_job(&own->job);
    give_up_comparison(op, error.text);
}
