/*
 * Handles devices, processors and memory modules that a guest releases late. An unplug request stays valid in
 * QEMU, so a paused or busy guest may follow it hours later. The agent polls the domain of each guest with
 * such a pending deletion and starts a task that completes it. Events would be lost while the agent is down.
 */
#include <stdlib.h>
#include <string.h>

#include "core/vm/update.h"
#include "io/log.h"
#include "io/xml_read.h"
#include "pure/codec/guest_file.h"
#include "vm/vm.h"

constexpr atl_ns POLL_PERIOD = 2 * ATL_SECOND;
constexpr atl_ns RETRY_TASK_AFTER = 300 * ATL_SECOND;

struct watched {
    uint32_t vmid;
    atl_ns due;
    struct watched *next;
};

struct compute_vm_unplugs {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_vm_module *qemu;
    struct watched *first;
    struct atl_timer *timer;
    uint32_t polled_vmid; /* guest of the single running job; 0: none */
    char *domain;         /* result of the job */
};

static struct watched **find_watched(struct compute_vm_unplugs *unplugs, uint32_t vmid)
{
    struct watched **link = &unplugs->first;
    while (*link != NULL && (*link)->vmid != vmid)
        link = &(*link)->next;
    return link;
}

/* Is the guest unlocked, and was it asked to release something? domain, unless NULL: has it done so? */
static bool awaits_release(const struct atl_file *text, const struct atl_xml *domain)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    if (text == NULL || !atl_guest_file_may_name(text->bytes, text->size, "PENDING") ||
        compute_file_read(text->bytes, text->size, &arena, &file, NULL) != ATL_OK ||
        file.main->state->lock != NULL)
        return false;
    const char *names = compute_unplugging(&file);
    if (domain == NULL)
        return names[0] != '\0' || compute_is_shrinking(&file);
    return compute_released(names, domain, &arena)[0] != '\0' || compute_has_shrunk(&file, domain);
}

static void on_file_changed(const char *path, const struct atl_file *file, void *user)
{
    uint32_t vmid = (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10);
    struct watched **link = find_watched(user, vmid);
    struct watched *old = *link;
    if (old != NULL)
        *link = old->next;
    free(old);
    if (!awaits_release(file, NULL))
        return;
    struct watched *guest = atl_new0(struct watched);
    *guest = (struct watched){.vmid = vmid, .next = *link};
    *link = guest;
}

static void poll_next(void *user)
{
    struct compute_vm_unplugs *unplugs = user;
    atl_ns now = atl_clock_monotonic();
    for (struct watched *guest = unplugs->first; guest != NULL && unplugs->polled_vmid == 0;
         guest = guest->next) {
        if (guest->due > now || compute_vm_state(unplugs->qemu, guest->vmid) == COMPUTE_STOPPED)
            continue;
        guest->due = now + POLL_PERIOD / 2;
        unplugs->polled_vmid = guest->vmid;
        if (compute_hypervisor_call(unplugs->qemu->hypervisor, &unplugs->job, NULL) != ATL_OK)
            unplugs->polled_vmid = 0;
    }
}

static void read_domain(struct compute_job *job, const struct compute_driver *driver, void *self)
{
    struct compute_vm_unplugs *unplugs = (struct compute_vm_unplugs *)job;
    job->code = driver->domain(self, unplugs->polled_vmid, &unplugs->domain, &job->error);
}

static void forget_answer(struct compute_job *job)
{
    struct compute_vm_unplugs *unplugs = (struct compute_vm_unplugs *)job;
    free(unplugs->domain);
    unplugs->domain = NULL;
    unplugs->polled_vmid = 0;
}

/* Every change of a running guest first completes these deletions, so an empty change is enough. */
static void complete_unplug(struct compute_vm_module *qemu, struct watched *guest, const char *xml)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error error = {0};
    const struct atl_xml *domain = atl_xml_of(xml, &arena);
    if (domain == NULL ||
        !awaits_release(compute_guest_file(qemu->compute, &compute_vm_kind, guest->vmid), domain))
        return;
    guest->due = atl_clock_monotonic() + RETRY_TASK_AFTER;
    const char *id = atl_arena_format(&arena, "%" PRIu32, guest->vmid);
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, guest->vmid, &arena);
    if (compute_task_begin_internal(qemu->compute, "qmconfig", id, &spec->base, NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "clean-up-failed", "VM %s released a device that stays configured: %s", id,
                error.text);
}

static void on_domain_read(struct compute_job *job)
{
    struct compute_vm_unplugs *unplugs = (struct compute_vm_unplugs *)job;
    struct watched *guest = *find_watched(unplugs, unplugs->polled_vmid);
    if (guest != NULL && unplugs->domain != NULL)
        complete_unplug(unplugs->qemu, guest, unplugs->domain);
    forget_answer(job);
    poll_next(unplugs);
}

struct compute_vm_unplugs *compute_vm_unplugs_open(struct compute_vm_module *qemu, const char *prefix)
{
    if (qemu->driver->domain == NULL)
        return NULL;
    struct compute_vm_unplugs *unplugs = atl_new0(struct compute_vm_unplugs);
    unplugs->job = (struct compute_job){.run = read_domain, .done = on_domain_read, .drop = forget_answer};
    unplugs->qemu = qemu;
    unplugs->timer = atl_loop_timer(qemu->compute->loop, POLL_PERIOD, POLL_PERIOD, poll_next, unplugs);
    atl_tree_cache_on_change(qemu->compute->tree_cache, prefix, on_file_changed, unplugs);
    return unplugs;
}

void compute_vm_unplugs_close(struct compute_vm_unplugs **unplugs)
{
    if (*unplugs == NULL)
        return;
    for (struct watched *guest = (*unplugs)->first, *next = NULL; guest != NULL; guest = next) {
        next = guest->next;
        free(guest);
    }
    atl_timer_free((*unplugs)->timer);
    free(*unplugs);
    *unplugs = NULL;
}
