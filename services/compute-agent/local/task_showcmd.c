/* The task of `qm showcmd`: builds the domain as a start does, and logs libvirt's command for it. */
#include <string.h>

#include "core/local/report.h"
#include "core/vm/command.h"
#include "drivers/libvirt_command.h"
#include "io/xml_read.h"
#include "local/task.h"
#include "vm/task.h"
#include "vm/vm.h"

static enum atl_code log_command(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                 struct atl_error *err)
{
    struct compute_machine machine;
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    ATL_FREE_AT_EXIT char *command = NULL;
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    ATL_TRY(compute_vm_machine(worker, config, &machine, err));
    if (strcmp(machine.accel, "auto") == 0)
        machine.accel = compute_vm_accelerator(worker);
    const struct compute_guest guest = {
        .vmid = worker->spec->vmid, .config = config, .machine = &machine, .arena = &worker->arena};
    compute_domain_xml(&guest, &xml);
    ATL_TRY(compute_libvirt_command(worker->spec->libvirt_uri, xml.out.data, &command, err));
    compute_report_command(
        compute_command_complete_nets(&guest, atl_xml_of(xml.out.data, &worker->arena), command), &lines);
    compute_local_log_lines(worker->task, lines.data);
    return ATL_OK;
}

enum atl_code compute_local_task_showcmd(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker = {0};
    const Atoll__Local__V1__Work *work = NULL;
    ATL_TRY(compute_local_read_work(task, 1, &work, err));
    ATL_TRY(compute_vm_task_init_offline(&worker, atl_task_with_spec(task, work->guest[0]), err));
    ATL_TRY(compute_vm_read_config(&worker, err));
    if (worker.driver != &compute_libvirt_driver)
        return atl_fail(err, ATL_E_STATE, NULL, "a simulated VM has no QEMU command");
    const Atoll__Qemu__V1__File *settings =
        compute_vm_find_settings(&worker.file, work->showcmd->snapshot, true, err);
    return settings != NULL ? log_command(&worker, settings->config, err) : ATL_E_ABSENT;
}
