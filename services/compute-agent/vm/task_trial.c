/* Lets QEMU try the hardware of a VM (core/vm/trial.h), and asks it for missing processor features. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "core/vm/trial.h"
#include "drivers/libvirt_start.h"
#include "io/fs.h"
#include "io/lock.h"
#include "task/wait.h"
#include "vm/processor.h"

constexpr int STAND_IN_BYTES = 4096;

struct trial_result {
    struct atl_error error;
    const char *missing; /* features; NULL: none */
};

/* Returns "avx2, pcid", or NULL. */
static const char *find_missing_features(struct compute_vm_task *worker, uint32_t vmid,
                                         struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    const struct compute_processor_domain domain = {worker->driver, worker->hypervisor, vmid, arena};
    auto processor = pb_qemu_processor();
    const char *missing = NULL;
    if (config->cpu == NULL || !compute_processor_is_readable(worker->driver, config) ||
        (config->cpu->flags == NULL &&
         compute_list_has("host,max,kvm64,qemu64", config->cpu->cputype ?: "kvm64")) ||
        compute_processor_read_unavailable(&domain, &processor, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < processor.n_unavailable; i++)
        missing =
            atl_arena_format(arena, "%s%s%s", missing ?: "", i > 0 ? ", " : "", processor.unavailable[i]);
    return missing;
}

static void warn_of_features(struct compute_vm_task *worker, const char *missing)
{
    if (missing != NULL)
        compute_guest_notice(&worker->guest,
                             "cpu: this node lacks these features, so the guest runs without them: %s",
                             missing);
}

void compute_vm_warn_of_features(struct compute_vm_task *worker)
{
    warn_of_features(worker, find_missing_features(worker, worker->spec->vmid, &worker->arena));
}

/* The folder belongs to QEMU's user, so a file that is there already may be a link. */
static enum atl_code create_stand_ins(const struct compute_machine *machine, struct atl_error *err)
{
    static const uint8_t zeros[STAND_IN_BYTES];
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL, .mode = 0600};
    for (size_t i = 0; i < machine->volume_count; i++)
        ATL_TRY(atl_fs_write(machine->volumes[i].path, zeros, sizeof zeros, &options, err));
    return ATL_OK;
}

static void end_trial(struct compute_vm_task *worker, const struct compute_machine *machine)
{
    (void)worker->driver->stop(worker->hypervisor, COMPUTE_TRIAL_VMID, NULL); /* it may not run */
    for (size_t i = 0; i < machine->volume_count; i++)
        (void)unlink(machine->volumes[i].path);
    (void)unlink(atl_arena_format(&worker->arena, "%s/efivars.fd", machine->run_dir));
}

/* A node runs one trial at a time. Errors: it could not run. QEMU's refusal goes into the result. */
static enum atl_code run_trial(struct compute_vm_task *worker, const struct compute_machine *machine,
                               const char *xml, struct trial_result *result, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    const char *lock =
        compute_vm_note_path(atl_task_run_dir(worker->task), COMPUTE_TRIAL_VMID, "lock", &worker->arena);
    ATL_TRY(atl_lock_file(lock, atl_task_wait(worker->task, 2 * ATL_MINUTE, 20 * ATL_MS), &lock_fd, err));
    end_trial(worker, machine); /* an earlier worker may have been killed */
    const enum atl_code code = create_stand_ins(machine, err);
    if (code == ATL_OK && compute_libvirt_start_trial(worker->hypervisor, xml, &result->error) == ATL_OK)
        result->missing = find_missing_features(worker, COMPUTE_TRIAL_VMID, &worker->guest.check->arena);
    end_trial(worker, machine);
    return code;
}

/* The trial has a UUID of its own, so libvirt cannot notice this. */
static enum atl_code check_uuid(struct compute_vm_task *worker, const Atoll__Qemu__V1__Smbios1 *smbios,
                                struct atl_error *err)
{
    const uint32_t twin = smbios != NULL && smbios->uuid != NULL
                              ? compute_libvirt_find_uuid(worker->hypervisor, smbios->uuid)
                              : 0;
    if (twin == 0 || twin == worker->spec->vmid)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "smbios1",
                    "VM %" PRIu32 " runs on this node with the same uuid; give one of the two VMs another",
                    twin);
}

enum atl_code compute_vm_try_start(struct compute_vm_task *worker, const struct compute_guest *guest,
                                   struct atl_error *err)
{
    struct compute_check *check = worker->guest.check;
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    if (worker->driver != &compute_libvirt_driver)
        return ATL_OK;
    ATL_TRY(compute_guest_pass(&worker->guest, check_uuid(worker, guest->config->smbios1, err), err));
    const char *untried = compute_args_reach_host(guest->config->args, &worker->arena);
    if (untried != NULL)
        compute_guest_notice(&worker->guest, "args: not checked, because its option %s may reach the host",
                             untried);

    const struct compute_guest trial =
        compute_trial_of(guest, compute_vm_create_run_dir(worker, COMPUTE_TRIAL_VMID));
    compute_domain_xml(&trial, &xml);
    struct trial_result *result = atl_map_get(&check->trials, xml.out.data);
    if (result == NULL) {
        result = atl_arena_new(&check->arena, struct trial_result);
        ATL_TRY(run_trial(worker, trial.machine, xml.out.data, result, err));
        atl_map_put(&check->trials, atl_arena_strdup(&check->arena, xml.out.data), result, &check->arena);
    }
    warn_of_features(worker, result->missing);
    if (result->error.code == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s",
                    compute_vm_missing_model(worker, guest->config) ?: result->error.text);
}
