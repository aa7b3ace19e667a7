/* Reads, changes and writes mappings and custom CPU models. */
#include "core/hardware/catalog.h"

#include <string.h>

#include "atoll/mapping/v1/mapping.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "pure/formats/lines.h"

static const char cpu_header[] = "cpu-model:";
static const char custom_prefix[] = "custom-";

const struct compute_catalog_type *compute_catalog_type(enum compute_catalog_kind kind)
{
    static const struct compute_catalog_type types[COMPUTE_CATALOGS] = {
        {"pci", "mapping/pci.cfg", "PCI mapping"},
        {"usb", "mapping/usb.cfg", "USB mapping"},
        {"dir", "mapping/directory.cfg", "folder mapping"},
        {"cpu", "virtual-guest/cpu-models.conf", "CPU model"},
    };
    atl_assert(kind < COMPUTE_CATALOGS);
    return &types[kind];
}

/* --- the file --- */

static struct compute_catalog_entry *add_entry(struct compute_catalog *catalog, const char *id)
{
    catalog->entries = atl_arena_grow(catalog->arena, catalog->entries, catalog->count, &catalog->capacity,
                                      sizeof *catalog->entries);
    catalog->entries[catalog->count] = (struct compute_catalog_entry){.id = id};
    return &catalog->entries[catalog->count++];
}

static void add_param(struct compute_catalog_entry *entry, struct atl_param param, struct atl_arena *arena)
{
    ATL_APPEND(arena, entry->params, entry->count, &entry->capacity, param);
}

static void read_line(struct compute_catalog *catalog, char *line)
{
    bool indented = line[0] == ' ' || line[0] == '\t';
    line = atl_text_trim(line);
    if (line[0] == '\0' || line[0] == '#')
        return;
    if (!indented) {
        if (catalog->kind == COMPUTE_CPU_MODELS && atl_text_begins(line, cpu_header))
            line = atl_text_trim(line + strlen(cpu_header));
        (void)add_entry(catalog, line);
    } else if (catalog->count > 0) {
        size_t length = strcspn(line, " \t");
        struct atl_param param = {atl_arena_strndup(catalog->arena, line, length),
                                  atl_text_trim(line + length)};
        if (strcmp(param.name, "description") == 0)
            param.value = compute_url_decode(param.value, catalog->arena);
        add_param(&catalog->entries[catalog->count - 1], param, catalog->arena);
    }
}

struct compute_catalog compute_catalog_read(enum compute_catalog_kind kind, const char *text,
                                            struct atl_arena *arena)
{
    struct compute_catalog catalog = {.kind = kind, .arena = arena};
    for (char *line = atl_arena_strdup(arena, text); line != NULL;) {
        char *end = strchr(line, '\n');
        if (end != NULL)
            *end++ = '\0';
        read_line(&catalog, line);
        line = end;
    }
    return catalog;
}

static void write_param(const struct atl_param *param, struct atl_buf *out)
{
    bool free_text = strcmp(param->name, "description") == 0;
    atl_buf_printf(out, "\t%s ", param->name);
    for (const unsigned char *at = (const unsigned char *)param->value; *at != '\0'; at++) {
        if (free_text && (*at < ' ' || *at == '%'))
            atl_buf_printf(out, "%%%02X", *at);
        else
            atl_buf_char(out, (char)*at);
    }
    atl_buf_char(out, '\n');
}

void compute_catalog_write(const struct compute_catalog *catalog, struct atl_buf *out)
{
    atl_buf_text(out, "");
    for (size_t i = 0; i < catalog->count; i++) {
        const struct compute_catalog_entry *entry = &catalog->entries[i];
        if (catalog->kind == COMPUTE_CPU_MODELS)
            atl_buf_printf(out, "%s ", cpu_header);
        atl_buf_printf(out, "%s\n", entry->id);
        for (size_t k = 0; k < entry->count; k++)
            write_param(&entry->params[k], out);
        atl_buf_char(out, '\n');
    }
}

/* --- entries --- */

const char *compute_catalog_id(enum compute_catalog_kind kind, const char *name)
{
    bool prefixed = kind == COMPUTE_CPU_MODELS && atl_text_begins(name, custom_prefix);
    return prefixed ? name + strlen(custom_prefix) : name;
}

struct compute_catalog_entry *compute_catalog_find(const struct compute_catalog *catalog, const char *name,
                                                   struct atl_error *err)
{
    for (size_t i = 0; i < catalog->count; i++)
        if (strcmp(catalog->entries[i].id, compute_catalog_id(catalog->kind, name)) == 0)
            return &catalog->entries[i];
    (void)atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("object-absent", "%s '%s' does not exist"),
                   compute_catalog_type(catalog->kind)->title, name);
    return NULL;
}

void compute_catalog_fill(const struct compute_catalog *catalog, const struct compute_catalog_entry *entry,
                          const struct atl_message *table, ProtobufCMessage *message)
{
    for (size_t i = 0; i < entry->count; i++) {
        struct atl_errors errors = {0};
        ProtobufCMessage *one = NULL;
        if (strcmp(entry->params[i].name, "map") != 0 &&
            atl_params_decode(table, &entry->params[i], 1, catalog->arena, &one, &errors) == ATL_OK)
            atl_message_merge(table, message, one, catalog->arena);
    }
}

static enum atl_code read_place(const struct compute_catalog *catalog, const char *text,
                                struct compute_place *ret_place, struct atl_error *err)
{
    const struct atl_message *const tables[] = {&atl_msg_mapping_v1_PciEntry, &atl_msg_mapping_v1_UsbEntry,
                                                &atl_msg_mapping_v1_DirEntry};
    struct atl_errors errors = {0};
    ProtobufCMessage *message = NULL;
    if (catalog->kind >= COMPUTE_CPU_MODELS || strpbrk(text, "\r\n") != NULL)
        return atl_fail(err, ATL_E_INVALID, "map", "an entry must be one line");
    const struct atl_message *table = tables[catalog->kind];
    if (atl_property_decode(table, text, "map", catalog->arena, &message, &errors) != ATL_OK ||
        atl_validate(table, message, &errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, "map", errors.items[0].field, errors.items[0].text,
                           errors.items[0].coding);
    *ret_place = (struct compute_place){.node = atl_message_text(table, message, "node", catalog->arena),
                                        .path = atl_message_text(table, message, "path", catalog->arena),
                                        .iommu_group = -1};
    if (catalog->kind != COMPUTE_DIR)
        ret_place->id = atl_message_text(table, message, "id", catalog->arena);
    if (catalog->kind == COMPUTE_PCI) {
        const Atoll__Mapping__V1__PciEntry *pci = (const Atoll__Mapping__V1__PciEntry *)message;
        ret_place->subsystem_id = pci->subsystem_id;
        ret_place->iommu_group = pci->has_iommugroup ? pci->iommugroup : -1;
    }
    return ATL_OK;
}

const struct compute_place *compute_catalog_places(const struct compute_catalog *catalog,
                                                   const struct compute_catalog_entry *entry,
                                                   const char *node, size_t *ret_count)
{
    struct compute_place *places = atl_arena_array(catalog->arena, struct compute_place, entry->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < entry->count; i++)
        if (strcmp(entry->params[i].name, "map") == 0 &&
            read_place(catalog, entry->params[i].value, &places[count], NULL) == ATL_OK &&
            places[count].node != NULL && strcmp(places[count].node, node) == 0)
            count++;
    *ret_count = count;
    return places;
}

/* --- changes --- */

static const char *find_value(const struct atl_param *params, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(params[i].name, name) == 0)
            return params[i].value;
    return NULL;
}

static void remove_key(struct compute_catalog_entry *entry, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < entry->count; i++)
        if (strcmp(entry->params[i].name, name) != 0)
            entry->params[kept++] = entry->params[i];
    entry->count = kept;
}

static enum atl_code delete_keys(const struct compute_catalog *catalog, struct compute_catalog_entry *entry,
                                 const struct atl_param *params, size_t count, struct atl_error *err)
{
    static const char *const optional[COMPUTE_CATALOGS] = {
        "description,mdev,live-migration-capable", "description", "description",
        "flags,hidden,hv-vendor-id,level,phys-bits,guest-phys-bits"};
    char *at = atl_arena_strdup(catalog->arena, find_value(params, count, "delete") ?: "");
    for (const char *name = NULL; (name = atl_text_item(&at, ",;")) != NULL;) {
        const char *value = find_value(params, count, name);
        const struct atl_deletion deletion = {.name = name,
                                              .is_known = compute_list_has(optional[catalog->kind], name),
                                              .is_required =
                                                  compute_list_has("id,map,cputype,reported-model", name),
                                              .is_set = value != NULL && value[0] != '\0'};
        ATL_TRY(atl_deletion_check(deletion, err));
        remove_key(entry, name);
    }
    return ATL_OK;
}

/* Only a PCI mapping may offer several devices on one node. */
static enum atl_code check_place(const struct compute_catalog *catalog,
                                 const struct compute_catalog_entry *entry, const char *text,
                                 struct atl_error *err)
{
    struct compute_place place = {.node = ""};
    size_t count = 0;
    ATL_TRY(read_place(catalog, text, &place, err));
    if (catalog->kind == COMPUTE_PCI)
        return ATL_OK;
    (void)compute_catalog_places(catalog, entry, place.node, &count);
    return count == 0 ? ATL_OK : atl_fail(err, ATL_E_INVALID, "map", "node '%s' has two entries", place.node);
}

static enum atl_code set_keys(const struct compute_catalog *catalog, struct compute_catalog_entry *entry,
                              const struct atl_param *params, size_t count, struct atl_error *err)
{
    enum atl_code code = delete_keys(catalog, entry, params, count, err);
    for (size_t i = 0; i < count; i++)
        remove_key(entry, params[i].name);
    for (size_t i = 0; code == ATL_OK && i < count; i++) {
        if (strcmp(params[i].name, "map") == 0)
            code = check_place(catalog, entry, params[i].value, err);
        if (!compute_list_has("id,cputype,delete,digest", params[i].name) && params[i].value[0] != '\0')
            add_param(entry, params[i], catalog->arena);
    }
    return code;
}

enum atl_code compute_catalog_change(struct compute_catalog *catalog, enum atl_verb verb,
                                     const struct atl_param *params, size_t count, struct atl_error *err)
{
    const char *field = catalog->kind == COMPUTE_CPU_MODELS ? "cputype" : "id";
    const char *name = find_value(params, count, field);
    if (name == NULL || compute_catalog_id(catalog->kind, name)[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, field, "the name is empty");
    bool creates = verb == ATL_POST;
    struct compute_catalog_entry *entry = compute_catalog_find(catalog, name, creates ? NULL : err);
    if (creates && entry != NULL)
        return atl_fail(err, ATL_E_EXISTS, field, ATL_CODED("object-exists", "%s '%s' already exists"),
                        compute_catalog_type(catalog->kind)->title, name);
    if (creates && catalog->kind != COMPUTE_CPU_MODELS && find_value(params, count, "map") == NULL)
        return atl_fail(err, ATL_E_INVALID, "map", "a mapping needs at least one entry");
    if (creates)
        entry = add_entry(catalog, compute_catalog_id(catalog->kind, name));
    if (entry == NULL)
        return ATL_E_ABSENT;
    if (verb != ATL_DELETE)
        return set_keys(catalog, entry, params, count, err);
    catalog->count--;
    memmove(entry, entry + 1, (size_t)(catalog->entries + catalog->count - entry) * sizeof *entry);
    return ATL_OK;
}

/* --- CPU models --- */

bool compute_cpu_is_custom(const Atoll__Qemu__V1__Cpu *cpu)
{
    return cpu != NULL && cpu->cputype != NULL && atl_text_begins(cpu->cputype, custom_prefix);
}

/* libvirt refuses a flag that appears twice. */
static char *merge_flags(const char *model, const char *own, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    char *at = atl_arena_strdup(arena, model);
    for (const char *flag = NULL; (flag = atl_text_item(&at, ",;")) != NULL;)
        if (!compute_list_has(own, atl_arena_format(arena, "+%s", flag + 1)) &&
            !compute_list_has(own, atl_arena_format(arena, "-%s", flag + 1)))
            atl_buf_printf(&out, "%s;", flag);
    atl_buf_text(&out, own);
    return atl_arena_strdup(arena, out.data);
}

enum atl_code compute_cpu_resolve(const struct compute_catalog *models, const Atoll__Qemu__V1__Cpu *cpu,
                                  const Atoll__Qemu__V1__Cpu **ret_cpu, struct atl_error *err)
{
    const struct compute_catalog_entry *entry = compute_catalog_find(models, cpu->cputype, err);
    if (entry == NULL)
        return ATL_E_ABSENT;
    auto merged = pb_qemu_cpu_new(models->arena);
    compute_catalog_fill(models, entry, &atl_msg_qemu_v1_Cpu, &merged->base);
    const char *model_flags = merged->flags;
    atl_message_merge(&atl_msg_qemu_v1_Cpu, &merged->base, &cpu->base, models->arena);
    if (model_flags != NULL && cpu->flags != NULL)
        merged->flags = merge_flags(model_flags, cpu->flags, models->arena);
    merged->cputype = merged->reported_model;
    *ret_cpu = merged;
    return ATL_OK;
}
