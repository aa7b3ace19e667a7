/* Builds the trial of a VM, and reads QEMU's refusal; see trial.h. */
#include "core/vm/trial.h"

#include <string.h>

#include "pure/base/foreign.h"
#include "pure/base/text.h"

constexpr int CAUSE_BYTES_MAX = 400;

static void disconnect_nets(Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    Atoll__Qemu__V1__NetSlot **slots = atl_arena_array(arena, Atoll__Qemu__V1__NetSlot *, config->n_net + 1);
    for (size_t i = 0; i < config->n_net; i++) {
        slots[i] = atl_arena_copy(arena, config->net[i], sizeof *slots[i]);
        if (slots[i]->value == NULL)
            continue;
        Atoll__Qemu__V1__Net *net = atl_arena_copy(arena, slots[i]->value, sizeof *net);
        net->bridge = NULL;
        net->macaddr = atl_arena_format(arena, "02:00:00:00:00:%02zx", i % 256);
        net->has_queues = net->has_mtu = false;
        slots[i]->value = net;
    }
    config->net = slots;
}

static const Atoll__Qemu__V1__Config *trial_config(const struct compute_guest *guest)
{
    Atoll__Qemu__V1__Config *config = atl_arena_copy(guest->arena, guest->config, sizeof *config);
    config->name = config->vmgenid = config->hugepages = NULL;
    config->smbios1 = NULL;
    config->tpmstate0 = NULL;
    config->ivshmem = NULL;
    config->amd_sev = NULL;
    config->n_hostpci = config->n_virtiofs = config->n_parallel = config->n_serial = 0;
    if (compute_args_reach_host(config->args, guest->arena) != NULL)
        config->args = NULL;
    disconnect_nets(config, guest->arena);
    return config;
}

struct compute_guest compute_trial_of(const struct compute_guest *guest, const char *folder)
{
    struct atl_arena *arena = guest->arena;
    struct compute_machine *machine = atl_arena_copy(arena, guest->machine, sizeof *machine);
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(guest->config, arena, &count);
    struct compute_volume *volumes = atl_arena_array(arena, struct compute_volume, count + 1);
    for (size_t i = 0; i < count; i++) {
        volumes[i] = (struct compute_volume){.path = atl_arena_format(arena, "%s/%s", folder, drives[i].name),
                                             .format = "raw",
                                             .no_direct = true};
        (void)atl_copy(volumes[i].name, sizeof volumes[i].name, drives[i].name);
    }
    machine->run_dir = folder;
    machine->volumes = volumes;
    machine->volume_count = count;
    machine->device_count = 0;
    if (compute_uses_snp(guest->config))
        machine->ovmf_code = NULL;
    return (struct compute_guest){
        .vmid = COMPUTE_TRIAL_VMID, .config = trial_config(guest), .machine = machine, .arena = arena};
}

/* libvirt puts its own words and the time before the program's name. */
static const char *skip_program(const char *line)
{
    const char *program = strstr(line, "qemu-system-");
    const char *text = program != NULL ? strstr(program, ": ") : NULL;
    return text != NULL ? text + 2 : line;
}

const char *compute_start_failure_cause(const char *message, struct atl_arena *arena)
{
    char *lines = atl_arena_strdup(arena, message);
    const char *cause = NULL;
    for (bool has_more = true; has_more;) {
        char *end = strrchr(lines, '\n');
        const char *line = skip_program(end != NULL ? end + 1 : lines);
        has_more = end != NULL;
        if (has_more)
            *end = '\0';
        if (line[0] == '\0' || atl_foreign_says(line, ATL_QEMU_WARNS))
            continue;
        if (cause != NULL && strlen(line) + strlen(cause) > CAUSE_BYTES_MAX)
            break;
        cause = cause != NULL ? atl_arena_format(arena, "%s; %s", line, cause) : line;
    }
    if (cause == NULL)
        return "QEMU has ended, and printed only warnings";
    const size_t length = strlen(cause); /* QEMU repeats a long option before its reason */
    return length <= CAUSE_BYTES_MAX
               ? cause
               : atl_arena_format(arena, "%.100s ... %s", cause, cause + length - (CAUSE_BYTES_MAX - 100));
}
