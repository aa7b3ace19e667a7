/* Reads the version of the node's QEMU, and compares its machines, processors and devices with a VM's. */
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/hardware/names.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "tool/qemu.h"
#include "vm/qemu_version.h"
#include "vm/task.h"

const char *compute_vm_qemu_version(struct compute_vm_task *worker)
{
    return compute_read_qemu_version(atl_task_run_dir(worker->task), &worker->arena);
}

/* Returns the output of `qemu -OPTION help`, or NULL. */
static const char *read_help(struct compute_vm_task *worker, const char *option)
{
    const char *const *argv = ATL_QEMU(&worker->arena, option, "help").argv;
    const struct atl_process_options options = {.argv = argv, .capture = 1 << 20, .timeout = 20 * ATL_SECOND};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    if (atl_process_run(&options, &output, NULL, NULL) != ATL_OK || output.data == NULL)
        return NULL;
    return atl_arena_strdup(&worker->arena, output.data);
}

/* libvirt starts only the models in its own list, which is shorter than QEMU's. */
static bool libvirt_has_model(const char *model, struct atl_arena *arena)
{
    return compute_cpu_is_generic(model) || access("/usr/share/libvirt/cpu_map", F_OK) != 0 ||
           access(atl_arena_format(arena, "/usr/share/libvirt/cpu_map/x86_%s.xml", model), F_OK) == 0;
}

static const char *find_missing_machine(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config)
{
    const char *type = compute_machine_type(config, &worker->arena);
    const char *help = atl_text_begins(type, "pc-") ? read_help(worker, "-machine") : NULL;
    if (help == NULL)
        return NULL;
    const char **machines = compute_qemu_machines(help, &worker->arena);
    const char *newest = compute_qemu_newest_machine(machines, compute_is_q35(config));
    if (newest == NULL || compute_qemu_lists(machines, type) ||
        strstr(help, atl_arena_format(&worker->arena, "\n%s ", type)) != NULL)
        return NULL;
    return atl_arena_format(&worker->arena,
                            "machine: the QEMU of this node lacks %s; 'atoll vm set %" PRIu32
                            " --machine %s' selects its newest version",
                            type, worker->spec->vmid, newest);
}

static const char *find_missing_cpu(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config)
{
    const char *model = config->cpu != NULL ? config->cpu->cputype : NULL;
    if (model == NULL || compute_cpu_is_generic(model) || atl_text_begins(model, "custom-"))
        return NULL;
    const char *help = read_help(worker, "-cpu");
    if (help == NULL || compute_qemu_lists(compute_qemu_cpus(help, &worker->arena), model))
        return NULL;
    return atl_arena_format(&worker->arena,
                            "cpu: the QEMU of this node lacks the model %s; 'atoll vm set %" PRIu32
                            " --cpu x86-64-v3' selects a generic one",
                            model, worker->spec->vmid);
}

const char *compute_vm_missing_model(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config)
{
    if (config == NULL || compute_is_arm(config) || worker->driver != &compute_libvirt_driver)
        return NULL;
    const char *machine = find_missing_machine(worker, config);
    const char *cpu = find_missing_cpu(worker, config);
    if (machine != NULL && cpu != NULL)
        return atl_arena_format(&worker->arena, "%s. %s", machine, cpu);
    return machine ?: cpu;
}

void compute_vm_pin_machine(struct compute_vm_task *worker, Atoll__Qemu__V1__Config *set,
                            const Atoll__Qemu__V1__Config *present)
{
    Atoll__Qemu__V1__Config whole = present != NULL ? *present : *set;
    const bool becomes_windows = compute_is_windows(set) && (present == NULL || !compute_is_windows(present));
    whole.ostype = set->ostype ?: whole.ostype;
    whole.machine = set->machine ?: whole.machine;
    if (!compute_is_windows(&whole) || (!becomes_windows && set->machine == NULL) ||
        !compute_list_has("pc,q35", compute_machine_type(&whole, &worker->arena)))
        return;
    const char *help = read_help(worker, "-machine");
    const char *type = compute_qemu_newest_machine(compute_qemu_machines(help ?: "", &worker->arena),
                                                   compute_is_q35(&whole));
    /* A client that sends "q35" again must not move the guest to a newer version. */
    if (present != NULL && compute_is_q35(present) == compute_is_q35(&whole) &&
        atl_text_begins(compute_machine_type(present, &worker->arena), "pc-"))
        type = present->machine->type;
    if (type == NULL)
        return;
    set->machine = whole.machine != NULL
                       ? atl_arena_copy(&worker->arena, whole.machine, sizeof *whole.machine)
                       : pb_qemu_machine_new(&worker->arena);
    set->machine->type = atl_arena_strdup(&worker->arena, type);
    atl_task_log(worker->task, "machine: Windows keeps its hardware with the fixed version %s", type);
}

static void find_age(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                     struct compute_machine *machine)
{
    const Atoll__Qemu__V1__MetaProperty *meta = worker->file.main->state->meta;
    machine->creation_release = atl_hardware_release(meta != NULL ? meta->creation_qemu : NULL);
    if (compute_has_hardware_3(config) && compute_is_windows(config))
        machine->held_type = atl_hardware_held_machine(
            config, meta, atl_hardware_release(compute_vm_qemu_version(worker)), &worker->arena);
}

void compute_vm_find_models(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                            struct compute_machine *machine)
{
    const Atoll__Qemu__V1__Cpu *cpu = machine->custom_cpu ?: config->cpu;
    char info[512] = "";
    if (compute_is_arm(config))
        return;
    find_age(worker, config, machine);
    if (config->args != NULL && strstr(config->args, "-device") != NULL)
        machine->device_help = read_help(worker, "-device");
    if (cpu == NULL)
        return;
    machine->bypasses_cpu_map = cpu->cputype != NULL && strpbrk(cpu->cputype, " \t\r\n\\/=") == NULL &&
                                !libvirt_has_model(cpu->cputype, &worker->arena);
    (void)atl_fs_read_text("/proc/cpuinfo", info, sizeof info,
                           &(const struct atl_fs_read_options){.truncate = true}, NULL);
    machine->is_amd = strstr(info, "AuthenticAMD") != NULL || strstr(info, "HygonGenuine") != NULL;
}
