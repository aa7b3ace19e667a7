/* Methods that list the CPU models, CPU flags and machine types of the node's QEMU. */
#include <stdlib.h>
#include <string.h>

#include "atoll/hardware/v1/hardware.msg.h"
#include "bus/handlers.h"
#include "core/hardware/names.h"
#include "core/vm/cpu_flags.h"
#include "io/process.h"
#include "tool/qemu.h"
#include "vm/hardware/hardware.h"
#include "vm/vm.h"

constexpr atl_ns HELP_LIFETIME = 60 * ATL_SECOND; /* an upgrade may replace QEMU */

enum help_topic { CPU_HELP, MACHINE_HELP };

typedef void help_fn(const struct compute_hardware *hardware, struct atl_request *request, const char *help);

struct help_op {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_hardware *hardware;
    struct atl_request *request;
    enum help_topic topic;
    help_fn *reply;                /* NULL: the request changes a CPU model */
    const ProtobufCMessage *input; /* of that change */
    struct atl_buf output;
};

static const char *flags_of(struct atl_request *request, const ProtobufCMessage *input)
{
    return atl_message_text(atl_request_rpc(request)->input, input, "flags", atl_request_arena(request));
}

static void check_and_edit(const struct help_op *op, const char *help)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const char *unknown = compute_cpu_flags_find_unknown(flags_of(op->request, op->input),
                                                         compute_qemu_cpu_flags(help, arena), arena);
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    struct atl_error error = {0};
    if (unknown == NULL) {
        compute_catalog_edit(op->hardware, op->request, op->input);
        return;
    }
    (void)atl_fail(&error, ATL_E_INVALID, "flags",
                   "QEMU has no flag '%.64s'; 'atoll hardware cpu-flag list' lists its flags", unknown);
    atl_errors_add_as(errors, error.field, error.text, error.coding);
    atl_request_fail(op->request, &error, errors);
}

static void use_help(const struct help_op *op)
{
    const char *help = op->hardware->help[op->topic];
    if (op->reply != NULL)
        op->reply(op->hardware, op->request, help);
    else
        check_and_edit(op, help);
}

static void run_qemu(struct compute_job *job, const struct compute_driver *, void *)
{
    struct help_op *op = (struct help_op *)job;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_tool tool = ATL_QEMU(&arena, op->topic == CPU_HELP ? "-cpu" : "-machine", "help");
    const struct atl_process_options options = {
        .argv = tool.argv, .capture = 1 << 20, .timeout = 20 * ATL_SECOND};
    job->code = atl_process_run(&options, &op->output, NULL, &job->error);
}

static void free_help_op(struct compute_job *job)
{
    struct help_op *op = (struct help_op *)job;
    atl_buf_done(&op->output);
    free(op);
}

static void on_help(struct compute_job *job)
{
    struct help_op *op = (struct help_op *)job;
    if (job->code == ATL_OK) {
        free(op->hardware->help[op->topic]);
        op->hardware->help[op->topic] = atl_buf_steal(&op->output);
        op->hardware->help_read_at[op->topic] = atl_clock_monotonic();
        use_help(op);
    } else {
        atl_request_fail(op->request, &job->error, NULL);
    }
    free_help_op(job);
}

static void begin_help_op(const struct help_op *wanted)
{
    struct compute_hardware *hardware = wanted->hardware;
    struct atl_request *request = wanted->request;
    if (hardware->help[wanted->topic] != NULL &&
        atl_clock_monotonic() - hardware->help_read_at[wanted->topic] < HELP_LIFETIME) {
        use_help(wanted);
        return;
    }
    struct atl_error error = {0};
    struct help_op *op = atl_new0(struct help_op);
    *op = *wanted;
    /* No guest has this id. It limits these calls to one thread. */
    op->job = (struct compute_job){.run = run_qemu, .done = on_help, .drop = free_help_op, .guest = 10};
    if (compute_hypervisor_call(hardware->hypervisor, &op->job, &error) != ATL_OK) {
        free_help_op(&op->job);
        atl_request_fail(request, &error, NULL);
    }
}

static void read_help(struct compute_hardware *hardware, struct atl_request *request, enum help_topic topic,
                      help_fn *reply)
{
    begin_help_op(
        &(const struct help_op){.hardware = hardware, .request = request, .topic = topic, .reply = reply});
}

void compute_capabilities_edit_model(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    if (flags_of(request, input) == NULL)
        compute_catalog_edit(user, request, input);
    else
        begin_help_op(
            &(const struct help_op){.hardware = user, .request = request, .topic = CPU_HELP, .input = input});
}

static Atoll__Hardware__V1__Cpu *build_cpu(const char *name, const char *base, struct atl_arena *arena)
{
    auto cpu = pb_hardware_cpu_new(arena);
    pb_hardware_cpu_set_name(cpu, name);
    pb_hardware_cpu_set_vendor(cpu, compute_cpu_vendor(base ?: name));
    cpu->custom = base != NULL;
    return cpu;
}

static void reply_cpus(const struct compute_hardware *hardware, struct atl_request *request, const char *help)
{
    static const char *const levels[] = {"x86-64-v2", "x86-64-v2-AES", "x86-64-v3", "x86-64-v4"};
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_catalog models = compute_catalog_load(hardware->compute, COMPUTE_CPU_MODELS, arena);
    auto reply = pb_hardware_cpus_reply();
    size_t capacity = 0;
    for (const char **name = compute_qemu_cpus(help, arena); *name != NULL; name++)
        pb_hardware_cpus_reply_add_entry(&reply, arena, &capacity, build_cpu(*name, NULL, arena));
    for (size_t i = 0; i < ATL_COUNT(levels); i++)
        pb_hardware_cpus_reply_add_entry(&reply, arena, &capacity, build_cpu(levels[i], NULL, arena));
    for (size_t i = 0; i < models.count; i++) {
        auto model = pb_hardware_cpu_model();
        if (!compute_catalog_may_see(hardware->compute, request, COMPUTE_CPU_MODELS, models.entries[i].id))
            continue;
        compute_catalog_fill(&models, &models.entries[i], &atl_msg_hardware_v1_CpuModel, &model.base);
        pb_hardware_cpus_reply_add_entry(&reply, arena, &capacity,
                                         build_cpu(atl_arena_format(arena, "custom-%s", models.entries[i].id),
                                                   model.reported_model ?: "kvm64", arena));
    }
    (void)atl_request_reply(request, &reply.base);
}

static void reply_flags(const struct compute_hardware *, struct atl_request *request, const char *help)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_hardware_cpu_flags_reply();
    size_t capacity = 0;
    for (const char **name = compute_qemu_cpu_flags(help, arena); *name != NULL; name++) {
        auto flag = pb_hardware_cpu_flag_new(arena);
        pb_hardware_cpu_flag_set_name(flag, *name);
        pb_hardware_cpu_flags_reply_add_entry(&reply, arena, &capacity, flag);
    }
    (void)atl_request_reply(request, &reply.base);
}

static void reply_machines(const struct compute_hardware *, struct atl_request *request, const char *help)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_hardware_machines_reply();
    size_t capacity = 0;
    for (const char **name = compute_qemu_machines(help, arena); *name != NULL; name++) {
        auto machine = pb_hardware_machine_new(arena);
        pb_hardware_machine_set_id(machine, *name);
        pb_hardware_machine_set_type(machine, strstr(*name, "q35") != NULL ? "q35" : "i440fx");
        pb_hardware_machine_set_version(machine, strrchr(*name, '-') + 1);
        pb_hardware_machines_reply_add_entry(&reply, arena, &capacity, machine);
    }
    (void)atl_request_reply(request, &reply.base);
}

/* `code: true`: lists only the custom models on which the user has a Mapping privilege. */
static void list_cpus(struct compute_hardware *hardware, struct atl_request *request,
                      const Atoll__Hardware__V1__ArchRequest *)
{
    read_help(hardware, request, CPU_HELP, reply_cpus);
}

static void list_flags(struct atl_request *request, const ProtobufCMessage *, void *user)
{
    read_help(user, request, CPU_HELP, reply_flags);
}

static void list_machines(struct compute_hardware *hardware, struct atl_request *request,
                          const Atoll__Hardware__V1__ArchRequest *)
{
    read_help(hardware, request, MACHINE_HELP, reply_machines);
}

static void get_migration(struct compute_hardware *, struct atl_request *request,
                          const Atoll__Hardware__V1__NodeRequest *)
{
    auto reply = pb_hardware_migration_reply();
    reply.has_dbus_vmstate = true; /* a live migration always takes the open connections along */
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(hardware_v1_Hardware, struct compute_hardware, .ListCpus = list_cpus,
             .ListCpuFlags_any = list_flags, .ListClusterCpuFlags_any = list_flags,
             .ListMachines = list_machines, .GetMigration = get_migration, .ListPci = compute_hardware_pci,
             .ListMdev_try = compute_hardware_mdev, .ListUsb = compute_hardware_usb);

void compute_capabilities_serve(struct compute_hardware *hardware)
{
    ATL_SERVE(hardware->compute->bus, hardware_v1_Hardware, hardware);
}
