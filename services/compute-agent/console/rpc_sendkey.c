/* Presses keys in a virtual machine. */
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/console.pb-c.h"
#include "atoll/task/v1/common.msg.h"
#include "console/console.h"
#include "pure/base/foreign.h"
#include "vm/vm.h"

constexpr int KEY_MAX = 128;

struct key_op {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct atl_request *request;
    uint32_t vmid;
    char key[KEY_MAX + 1];
};

static void run_key(struct compute_job *job, const struct compute_driver *driver, void *self)
{
    const struct key_op *op = (struct key_op *)job;
    ATL_FREE_AT_EXIT char *command = atl_format("sendkey %s", op->key);
    ATL_FREE_AT_EXIT char *answer = NULL;
    job->code = driver->monitor(self, op->vmid, command, &answer, &job->error);
    if (job->code == ATL_OK && answer != NULL && atl_foreign_says(answer, ATL_QEMU_LACKS_KEY))
        job->code = atl_fail(&job->error, ATL_E_INVALID, "key", "QEMU does not know the key '%s'", op->key);
}

static void discard_key(struct compute_job *job)
{
    free(job); /* the bus frees the request */
}

static void on_key_sent(struct compute_job *job)
{
    const struct key_op *op = (struct key_op *)job;
    auto nothing = pb_task_nothing();
    if (job->code == ATL_OK)
        (void)atl_request_reply(op->request, &nothing.base);
    else
        atl_request_fail(op->request, &job->error, NULL);
    free(job);
}

static enum atl_code check_request(const struct compute_vm_module *qemu, struct atl_request *request,
                                   const Atoll__Qemu__V1__SendkeyRequest *in, struct atl_error *err)
{
    struct compute_file file;
    size_t length = strlen(in->key);
    if (length == 0 || length > KEY_MAX ||
        strspn(in->key, "abcdefghijklmnopqrstuvwxyzABCDEF0123456789_<-") < length)
        return atl_fail(err, ATL_E_INVALID, "key",
                        "expected key names joined by hyphens, such as ctrl-alt-delete");
    ATL_TRY(compute_vm_check_host_permission(qemu, request, in->skiplock, "skiplock", err));
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, atl_request_arena(request), &file, NULL, err));
    if (!in->skiplock)
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    return ATL_OK;
}

enum atl_code compute_console_sendkey(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Qemu__V1__SendkeyRequest *in, struct atl_error *err)
{
    const struct compute_vm_module *qemu = compute_module_state(module->compute, &compute_vm_module);
    ATL_TRY(check_request(qemu, request, in, err));
    struct key_op *op = atl_new0(struct key_op);
    op->job = (struct compute_job){.run = run_key, .done = on_key_sent, .drop = discard_key};
    op->request = request;
    op->vmid = in->vmid;
    (void)atl_copy(op->key, sizeof op->key, in->key);
    if (compute_hypervisor_call(qemu->hypervisor, &op->job, err) != ATL_OK) {
        free(op);
        return err->code;
    }
    return ATL_OK;
}
