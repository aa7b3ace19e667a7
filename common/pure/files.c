/* Maps the files of the tree to their codec tables. */
#include "pure/files.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/fleet/v1/fleet.atl.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/image/v1/catalogue.atl.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/recovery/v1/recovery.atl.h"
#include "atoll/sdn/v1/address.atl.h"
#include "atoll/sdn/v1/config.atl.h"
#include "atoll/site/v1/site.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "pure/array.h"
#include "pure/cluster_options.h"
#include "pure/codec_text.h"
#include "pure/format.h"
#include "pure/lxc_keys.h"
#include "pure/storage_types.h"
#include "pure/text.h"

static const struct kind {
    const char *path; /* '*' stands for one name */
    const struct atl_message *table;
    const char *id_field;  /* for a section file, otherwise NULL */
    const char *id_format; /* where the table has none */
    bool guest;
} kinds[] = {
    {"nodes/*/qemu-server/*.conf", &atl_msg_qemu_v1_File, NULL, NULL, true},
    {"nodes/*/lxc/*.conf", &atl_msg_lxc_v1_File, NULL, NULL, true},
    {"datacenter.cfg", &atl_msg_cluster_v1_Datacenter, NULL, NULL, false},
    {"storage.cfg", &atl_msg_storage_v1_Entry, "storage", "pve-storage-id", false},
    {"images.cfg", &atl_msg_image_v1_Source, "id", NULL, false},
    {"ha/resources.cfg", &atl_msg_ha_v1_Resource, "sid", "pve-vmid", false},
    {"ha/rules.cfg", &atl_msg_ha_v1_Rule, "rule", NULL, false},
    {"ha/groups.cfg", &atl_msg_ha_v1_Group, "group", NULL, false},
    {"ha/fence.cfg", &atl_msg_ha_v1_Fencing, "node", NULL, false},
    {"sdn/zones.cfg", &atl_msg_sdn_v1_Zone, "id", NULL, false},
    {"sdn/vnets.cfg", &atl_msg_sdn_v1_Vnet, "id", NULL, false},
    {"sdn/subnets.cfg", &atl_msg_sdn_v1_Subnet, "id", NULL, false},
    {"sdn/ipams.cfg", &atl_msg_sdn_v1_Ipam, "id", NULL, false},
    {"sdn/dns.cfg", &atl_msg_sdn_v1_NameServer, "id", NULL, false},
    {"sdn/controllers.cfg", &atl_msg_sdn_v1_Controller, "id", NULL, false},
    {"sdn/fabrics.cfg", &atl_msg_sdn_v1_Fabric, "id", NULL, false},
    {"sdn/prefix-lists.cfg", &atl_msg_sdn_v1_PrefixList, "id", NULL, false},
    {"sdn/route-maps.cfg", &atl_msg_sdn_v1_RouteRule, "id", NULL, false},
    {"sites.cfg", &atl_msg_site_v1_Site, "site", NULL, false},
    {"fleets.cfg", &atl_msg_fleet_v1_Fleet, "fleet", NULL, false},
    {"kubernetes.cfg", &atl_msg_kubernetes_v1_Cluster, "name", NULL, false},
    {"recovery.cfg", &atl_msg_recovery_v1_Plan, "plan", NULL, false},
};

bool atl_path_matches(const char *pattern, const char *path)
{
    for (; *pattern != '\0'; pattern++) {
        if (*pattern == '*')
            path += strcspn(path, pattern[1] == '.' ? "/." : "/");
        else if (*pattern != *path++)
            return false;
    }
    return *path == '\0';
}

static const struct kind *kind_of(const char *path)
{
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        if (atl_path_matches(kinds[i].path, path))
            return &kinds[i];
    return NULL;
}

bool atl_file_known(const char *path)
{
    return kind_of(path) != NULL;
}

const struct atl_message *atl_file_table(const char *path, const char **ret_id_field)
{
    const struct kind *kind = kind_of(path);
    if (kind == NULL)
        return NULL;
    *ret_id_field = kind->id_field;
    return kind->table;
}

static enum atl_code read_file(const struct kind *kind, const void *bytes, size_t size,
                               struct atl_codec_text_reader *text)
{
    return kind->id_field == NULL
               ? atl_codec_guest_read(text, kind->table, bytes, size)
               : atl_codec_sections_read(text, kind->table, "type", kind->id_field, bytes, size);
}

static int by_name_and_line(const void *a, const void *b)
{
    const struct atl_section *left = a;
    const struct atl_section *right = b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : ATL_COMPARE(left->line, right->line);
}

/* The table of storage.cfg leaves the type open. The request that creates a storage lists all types. */
static void check_storage(const struct atl_section *section, struct atl_warnings *warnings)
{
    const Atoll__Storage__V1__Entry *entry = (const void *)section->message;
    if (!atl_codec_text_is_valid(atl_message_field(&atl_msg_storage_v1_CreateRequest, "type"), entry->type))
        atl_warnings_add(warnings, section->line, entry->type, "unknown storage type");
    else if (atl_storage_type_of(entry->type)->kind == ATL_STORAGE_FOLDER && entry->config->path == NULL)
        atl_warnings_add(warnings, section->line, section->name, "the storage has no path");
}

static void check_rule(const struct atl_section *section, struct atl_warnings *warnings)
{
    const Atoll__Ha__V1__Rule *rule = (const void *)section->message;
    const char *missing = rule->resources == NULL ? "resources" : NULL;
    if (strcmp(rule->type, "node-affinity") == 0 && rule->nodes == NULL)
        missing = "nodes";
    if (strcmp(rule->type, "resource-affinity") == 0 && rule->affinity == NULL)
        missing = "affinity";
    if (missing != NULL)
        atl_warnings_add(warnings, section->line, section->name, "the rule has no '%s' line", missing);
}

static void check_raw_keys(const struct atl_section *section, struct atl_warnings *warnings)
{
    for (size_t i = 0; i < section->unknown_count; i++) {
        const char *key = section->unknown[i].key;
        if (atl_text_begins(key, "lxc.") && !atl_lxc_key_is_allowed(key))
            atl_warnings_add(warnings, 0, key,
                             "this raw setting is not allowed, so the container does not start");
    }
}

static void check_header(const struct kind *kind, const struct atl_section *section,
                         struct atl_warnings *warnings)
{
    const char *name = section->name;
    const char *expected = NULL;
    if (kind->id_field == NULL && !kind->guest && name[0] != '\0')
        atl_warnings_add(warnings, section->line, name,
                         "this file has no sections; the lines below are ignored");
    if (kind->id_format != NULL && !atl_format_matches(kind->id_format, name, strlen(name), &expected))
        atl_warnings_add(warnings, section->line, name, "expected %s", expected);
    if (kind->table == &atl_msg_storage_v1_Entry)
        check_storage(section, warnings);
    if (kind->table == &atl_msg_ha_v1_Rule)
        check_rule(section, warnings);
    if (kind->table == &atl_msg_lxc_v1_File)
        check_raw_keys(section, warnings);
    if (kind->table == &atl_msg_cluster_v1_Datacenter && name[0] == '\0')
        atl_cluster_options_warn_refused((const void *)section->message, warnings);
}

static void check_sections(const struct kind *kind, const struct atl_codec_text_reader *text)
{
    if (text->warnings == NULL || text->count == 0)
        return;
    for (size_t i = 0; i < text->count; i++)
        check_header(kind, &text->sections[i], text->warnings);
    struct atl_section *sorted = atl_arena_copy(text->arena, text->sections, text->count * sizeof *sorted);
    qsort(sorted, text->count, sizeof *sorted, by_name_and_line);
    for (size_t i = 1; i < text->count; i++)
        if (strcmp(sorted[i - 1].name, sorted[i].name) == 0)
            atl_warnings_add(text->warnings, sorted[i].line, sorted[i].name,
                             "line %u already starts a section of this name", sorted[i - 1].line);
}

void atl_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_codec_text_reader text = {.arena = &arena, .warnings = warnings};
    const struct kind *kind = kind_of(path);
    if (kind != NULL && read_file(kind, bytes, size, &text) == ATL_OK)
        check_sections(kind, &text);
}

static bool is_unread_device(const struct kind *kind, const struct atl_section *section, const char *key)
{
    const struct atl_field *field = kind->guest ? atl_message_field(kind->table, key) : NULL;
    return field != NULL && field->sub != NULL && field->sub->count > 1 &&
           !atl_message_given(kind->table, section->message, key);
}

char *atl_file_plain(const char *path, const void *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    return atl_file_read(applied != NULL ? atl_arena_format(&arena, "sdn/%s", applied) : path, bytes, size,
                         NULL);
}

char *atl_file_read(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_buf out = {0};
    struct atl_codec_text_reader text = {.arena = &arena, .warnings = warnings};
    const struct kind *kind = kind_of(path);
    if (kind == NULL || read_file(kind, bytes, size, &text) != ATL_OK)
        return atl_strdup("");
    check_sections(kind, &text);
    for (size_t i = 0; i < text.count; i++) {
        struct atl_section *section = &text.sections[i];
        size_t kept = 0;
        for (size_t k = 0; k < section->unknown_count; k++)
            if (is_unread_device(kind, section, section->unknown[k].key))
                section->unknown[kept++] = section->unknown[k];
        section->unknown_count = kept;
        section->commented_count = 0;
    }
    if (kind->id_field != NULL)
        atl_sections_encode(kind->table, "type", kind->id_field, text.sections, text.count, &out);
    else
        atl_guest_encode(kind->table, text.sections, kind->guest ? text.count : 1, &out);
    return atl_buf_steal(&out);
}

bool atl_file_has_lock(const char *plain, const char *lock)
{
    for (const char *line = plain; line[0] != '\0' && line[0] != '[';) {
        const char *end = strchrnul(line, '\n');
        const char *value = atl_text_after(line, "lock: ");
        if (value != NULL)
            return atl_text_after(value, lock) == end;
        line = end + (end[0] == '\n');
    }
    return false;
}
