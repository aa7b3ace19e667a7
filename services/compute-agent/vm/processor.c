/*
 * Asks QEMU for the processor of a guest; see processor.h.
 *
 * QEMU applies the flags of -cpu to each new processor of that model, so one expansion of the model lists the
 * features that the guest has asked for. Reading each feature by itself would take hundreds of calls.
 */
#include "vm/processor.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "tool/qemu.h"
#include "tool/qmp.h"
#include "vm/qmp.h"

/* The machine of a probe creates its processor before any other device. */
#define PROBED_CPU  "/machine/unattached/device[0]"
#define TYPE_ENDING "-x86_64-cpu"
#define EXPANSION   "query-cpu-model-expansion"

/* The properties of a processor that a description needs, besides the expansion. */
static const char *const cpu_properties[] = {"unavailable-features", "vendor", "phys-bits", "host-phys-bits"};

static struct json_object *name_property(const char *path, const char *name)
{
    return COMPUTE_JSON({"path", .text = path}, {"property", .text = name});
}

static struct json_object *name_model(const char *model)
{
    return COMPUTE_JSON({"type", .text = "static"}, {"model", .json = COMPUTE_JSON({"name", .text = model})});
}

/* --- answers. `values` has QEMU's results by the name of the property, or of the expansion. --- */

static int compare_features(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void store_unavailable(struct json_object *names, Atoll__Qemu__V1__Processor *processor,
                              struct atl_arena *arena)
{
    processor->n_unavailable = compute_json_count(names);
    processor->unavailable = atl_arena_array(arena, char *, processor->n_unavailable + 1);
    for (size_t i = 0; i < processor->n_unavailable; i++)
        processor->unavailable[i] =
            atl_arena_strdup(arena, json_object_get_string(atl_json_at(names, i)) ?: "");
}

static bool is_unavailable(const Atoll__Qemu__V1__Processor *processor, const char *name)
{
    for (size_t i = 0; i < processor->n_unavailable; i++)
        if (strcmp(processor->unavailable[i], name) == 0)
            return true;
    return false;
}

static enum atl_code build_processor(struct json_object *values, struct atl_arena *arena,
                                     Atoll__Qemu__V1__Processor **ret_processor, struct atl_error *err)
{
    struct json_object *model = compute_json_member(compute_json_member(values, EXPANSION), "model");
    struct json_object *features = atl_json_member(model, "props", json_type_object);
    struct json_object *unavailable = atl_json_member(values, "unavailable-features", json_type_array);
    if (features == NULL || unavailable == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "QEMU does not list the features of its processor");

    auto processor = pb_qemu_processor_new(arena);
    size_t capacity = 0;
    store_unavailable(unavailable, processor, arena);
    json_object_object_foreach(features, name, value)
    {
        if (json_object_is_type(value, json_type_boolean) && json_object_get_boolean(value) &&
            !is_unavailable(processor, name))
            pb_qemu_processor_add_feature(processor, arena, &capacity, atl_arena_strdup(arena, name));
    }
    if (processor->n_feature > 1)
        qsort(processor->feature, processor->n_feature, sizeof *processor->feature, compare_features);
    pb_qemu_processor_copy_vendor(processor, arena, compute_json_text(values, "vendor"));
    pb_qemu_processor_set_address_bits(processor, (uint32_t)compute_json_number(values, "phys-bits"));
    *ret_processor = processor;
    return ATL_OK;
}

/* --- a running QEMU --- */

bool compute_processor_is_readable(const struct compute_driver *driver, const Atoll__Qemu__V1__Config *config)
{
    return driver == &compute_libvirt_driver && !compute_is_arm(config);
}

struct compute_processor_domain compute_processor_domain_of(struct compute_vm_task *worker)
{
    return (struct compute_processor_domain){.driver = worker->driver,
                                             .hypervisor = worker->hypervisor,
                                             .vmid = worker->spec->vmid,
                                             .arena = &worker->arena};
}

/* Stores the result in `values`, under `key`. */
static enum atl_code query_domain(const struct compute_processor_domain *domain, const char *command,
                                  struct json_object *arguments, const char *key, struct json_object *values,
                                  struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *answer = NULL;
    ATL_TRY(compute_qmp_exchange(domain->driver, domain->hypervisor, domain->vmid, command, arguments,
                                 &answer, err));
    ATL_TRY(atl_qmp_check(answer, command, err));
    (void)json_object_object_add(values, key, json_object_get(compute_json_member(answer, "return")));
    return ATL_OK;
}

/* Reads a property of the first processor. */
static enum atl_code read_cpu_property(const struct compute_processor_domain *domain, const char *name,
                                       struct json_object *values, struct atl_error *err)
{
    if (compute_json_member(values, "cpus") == NULL)
        ATL_TRY(query_domain(domain, "query-cpus-fast", NULL, "cpus", values, err));
    const char *path = compute_json_text(atl_json_item(values, "cpus", 0), "qom-path");
    return query_domain(domain, "qom-get", name_property(path, name), name, values, err);
}

static enum atl_code read_cpu_values(const struct compute_processor_domain *domain,
                                     struct json_object *values, struct atl_error *err)
{
    for (size_t i = 0; i < ATL_COUNT(cpu_properties); i++)
        ATL_TRY(read_cpu_property(domain, cpu_properties[i], values, err));
    ATL_TRY(read_cpu_property(domain, "type", values, err));

    const char *type = compute_json_text(values, "type");
    if (!atl_text_ends(type, TYPE_ENDING))
        return atl_fail(err, ATL_E_IO, "cpu", "cannot read the features of the processor '%s'", type);
    const char *model = atl_arena_strndup(domain->arena, type, strlen(type) - strlen(TYPE_ENDING));
    return query_domain(domain, EXPANSION, name_model(model), EXPANSION, values, err);
}

enum atl_code compute_processor_read_unavailable(const struct compute_processor_domain *domain,
                                                 Atoll__Qemu__V1__Processor *processor, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *values = json_object_new_object();
    ATL_TRY(read_cpu_property(domain, "unavailable-features", values, err));
    store_unavailable(compute_json_member(values, "unavailable-features"), processor, domain->arena);
    return ATL_OK;
}

enum atl_code compute_processor_read(const struct compute_processor_domain *domain,
                                     Atoll__Qemu__V1__Processor **ret_guest, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *values = json_object_new_object();
    Atoll__Qemu__V1__Processor *guest = NULL;
    ATL_TRY(read_cpu_values(domain, values, err));
    ATL_TRY(query_domain(domain, "query-kvm", NULL, "kvm", values, err));
    ATL_TRY(build_processor(values, domain->arena, &guest, err));
    atl_assert(guest != NULL);

    if (!compute_list_has("host" TYPE_ENDING ",max" TYPE_ENDING, compute_json_text(values, "type")))
        guest->vendor = NULL;
    if (guest->vendor == NULL || !compute_json_flag(values, "host-phys-bits"))
        pb_qemu_processor_set_address_bits(guest, 0);
    pb_qemu_processor_set_uses_kvm(guest, compute_json_flag(compute_json_member(values, "kvm"), "enabled"));
    *ret_guest = guest;
    return ATL_OK;
}

enum atl_code compute_processor_compare(const struct compute_processor_domain *domain,
                                        const Atoll__Qemu__V1__Processor *guest, const char **ret_loss,
                                        struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *values = json_object_new_object();
    Atoll__Qemu__V1__Processor *offer = NULL;
    ATL_TRY(compute_processor_check(guest, err));
    ATL_TRY(read_cpu_values(domain, values, err));
    ATL_TRY(build_processor(values, domain->arena, &offer, err));
    *ret_loss = compute_processor_find_loss(guest, offer, domain->arena);
    return ATL_OK;
}

/* --- a QEMU without a guest --- */

/* QEMU repeats the id in its answer. */
static void write_question(const char *command, struct json_object *arguments, const char *id,
                           struct atl_buf *out)
{
    COMPUTE_JSON_AT_EXIT struct json_object *question =
        COMPUTE_JSON({"execute", .text = command}, {"arguments", .json = arguments}, {"id", .text = id});
    atl_buf_printf(out, "%s\n", json_object_to_json_string_ext(question, JSON_C_TO_STRING_PLAIN));
}

enum atl_code compute_processor_probe(const Atoll__Qemu__V1__Processor *guest, const char *accel,
                                      struct atl_arena *arena, Atoll__Qemu__V1__Processor **ret_offer,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    ATL_TRY(compute_processor_check(guest, err));
    const char *cpu = compute_processor_option(guest, arena);
    write_question("qmp_capabilities", NULL, NULL, &input);
    for (size_t i = 0; i < ATL_COUNT(cpu_properties); i++)
        write_question("qom-get", name_property(PROBED_CPU, cpu_properties[i]), cpu_properties[i], &input);
    write_question(EXPANSION, name_model(atl_arena_strndup(arena, cpu, strcspn(cpu, ","))), EXPANSION,
                   &input);
    write_question("quit", NULL, NULL, &input);

    const struct atl_tool tool =
        ATL_QEMU(arena, "-accel", guest->uses_kvm ? accel : "tcg", "-machine", "pc", "-cpu", cpu, "-m", "16",
                 "-nodefaults", "-display", "none", "-S", "-qmp", "stdio");
    const struct atl_process_options options = {.argv = tool.argv,
                                                .input = input.data,
                                                .input_size = input.length,
                                                .capture = 1 << 20,
                                                .timeout = 10 * ATL_SECOND};
    ATL_TRY(atl_process_run(&options, &output, NULL, err));

    COMPUTE_JSON_AT_EXIT struct json_object *values = json_object_new_object();
    for (const char *line = output.data ?: ""; *line != '\0'; line = atl_text_next_line(line)) {
        COMPUTE_JSON_AT_EXIT struct json_object *answer = atl_json_parse(line, strcspn(line, "\r\n"));
        (void)json_object_object_add(values, compute_json_text(answer, "id"),
                                     json_object_get(compute_json_member(answer, "return")));
    }
    return build_processor(values, arena, ret_offer, err);
}
