/* The task "qmefikeys": adds Microsoft's certificates of 2023 to the EFI disk of a stopped VM. */
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/efi_keys.h"
#include "core/vm/efi_store.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "vm/hooks.h"
#include "vm/task.h"

static enum atl_code check_enrolment(struct compute_vm_task *worker, struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    enum compute_state state = COMPUTE_RUNNING;
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state != COMPUTE_STOPPED || worker->file.main->state->vmstate != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "VM %" PRIu32 " is running or hibernated; shut it down first",
                        worker->spec->vmid);
    if (config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "the EFI disk of a template is read-only; use a clone");
    if (config->efidisk0 == NULL || !config->efidisk0->pre_enrolled_keys)
        return atl_fail(err, ATL_E_STATE, "efidisk0", "the VM has no efidisk0 with pre-enrolled-keys=1");
    if (!compute_can_secure_boot(config))
        return atl_fail(err, ATL_E_STATE, "efidisk0",
                        "secure boot needs bios=ovmf, machine=q35 and efitype=4m");
    return ATL_OK;
}

static enum atl_code enroll_keys(struct compute_vm_task *worker, const struct compute_machine *machine,
                                 struct atl_error *err)
{
    const struct compute_volume *volume = compute_machine_volume(machine, "efidisk0");
    const struct atl_fs_write_options in_place = {.sync = true};
    ATL_BUF_AT_EXIT struct atl_buf disk = {0};
    ATL_BUF_AT_EXIT struct atl_buf firmware = {0};
    struct compute_efi_enrolment enrolment;
    if (volume == NULL || machine->ovmf_vars == NULL || !atl_text_is(volume->format, "raw"))
        return atl_fail(err, ATL_E_STATE, "efidisk0",
                        "efidisk0: the volume is not raw; a start of the VM converts it");
    ATL_TRY(compute_vm_fill_efi_disk(machine, err));
    ATL_TRY(atl_fs_read(volume->path, COMPUTE_EFI_DISK_MAX, NULL, &disk, err));
    ATL_TRY(atl_fs_read(machine->ovmf_vars, disk.length, NULL, &firmware, err));

    uint8_t *store = (uint8_t *)disk.data + disk.length - firmware.length;
    ATL_TRY(compute_efi_keys_append(store, (const uint8_t *)firmware.data, firmware.length, &enrolment, err));
    if (enrolment.count == 0) {
        atl_task_log(worker->task, "efidisk0 has the certificates of 2023 already");
        return ATL_OK;
    }
    ATL_TRY(atl_fs_write(volume->path, disk.data, disk.length, &in_place, err));
    compute_efi_keys_commit(store, firmware.length);
    ATL_TRY(atl_fs_write(volume->path, disk.data, disk.length, &in_place, err));
    for (size_t i = 0; i < enrolment.count; i++)
        atl_task_log(worker->task, "efidisk0: added the certificate '%s'", enrolment.added[i]);
    return ATL_OK;
}

enum atl_code compute_vm_task_efi_keys(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_machine machine;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_lock_guest(&worker, err));
    ATL_TRY(check_enrolment(&worker, err));
    ATL_TRY(compute_vm_hooks.adopt_replica(&worker, false, err));

    /* A device that this node lacks must not stand in the way. */
    Atoll__Qemu__V1__Config *config = worker.file.main->config;
    auto only = pb_qemu_config();
    only.bios = config->bios;
    only.machine = config->machine;
    only.efidisk0 = config->efidisk0;
    enum atl_code code = compute_vm_machine(&worker, &only, &machine, err);
    if (code == ATL_OK)
        code = enroll_keys(&worker, &machine, err);
    compute_vm_release_volumes(&worker);
    compute_vm_remove_run_dir(&worker);
    if (code != ATL_OK)
        return code;
    config->efidisk0->ms_cert = atl_arena_strdup(&worker.arena, "2023k");
    return compute_vm_write_config(&worker, err);
}
