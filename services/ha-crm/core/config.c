/* Reads and edits the HA configuration files. */
#include "core/config.h"

#include <string.h>

#include "atoll/ha/v1/ha.atl.h"
#include "ha/paths.h"
#include "pure/lines.h"

static const struct {
    const char *path;
    const struct atl_message *table;
    const char *id_field;
    const char *noun;
    const char *required; /* the setting that cannot be deleted, or NULL */
} files[CRM_FILES] = {
    [CRM_RESOURCES] = {ATL_HA_RESOURCES_CFG, &atl_msg_ha_v1_Resource, "sid", "resource", NULL},
    [CRM_RULES] = {ATL_HA_RULES_CFG, &atl_msg_ha_v1_Rule, "rule", "rule", "resources"},
    [CRM_GROUPS] = {ATL_HA_GROUPS_CFG, &atl_msg_ha_v1_Group, "group", "group", "nodes"},
    [CRM_FENCE] = {ATL_HA_FENCE_CFG, &atl_msg_ha_v1_Fencing, "node", "fence device", "agent"},
};

const char *crm_file_path(enum crm_file file)
{
    return files[file].path;
}

enum atl_code crm_config_read(enum crm_file file, const char *text, size_t length, struct atl_arena *arena,
                              struct crm_config *ret_config, struct atl_error *err)
{
    struct crm_config config = {.file = file, .arena = arena};
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    enum atl_code code = ATL_OK;
    if (length > 0)
        code = atl_sections_decode(files[file].table, "type", files[file].id_field, text, length, arena,
                                   &config.sections, &config.count, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "cannot read %s: %s", files[file].path,
                        errors->count > 0 ? errors->items[0].text : "not a section file");
    if (config.count == 0 && length > 0)
        config.stray_lines = atl_text_decode(text, length, arena, NULL);
    atl_digest(text ?: "", length, config.digest);
    *ret_config = config;
    return ATL_OK;
}

void crm_config_write(const struct crm_config *config, struct atl_buf *out)
{
    if (config->stray_lines != NULL)
        atl_buf_text(out, config->stray_lines);
    atl_sections_encode(files[config->file].table, "type", files[config->file].id_field, config->sections,
                        config->count, out);
}

/* --- lookup --- */

static const char *text_of(const struct crm_config *config, size_t at, const char *name)
{
    const char *text =
        atl_message_text(files[config->file].table, config->sections[at].message, name, config->arena);
    return text ?: "";
}

/* Returns the index of the section, or config->count if it does not exist. */
static size_t find_section(const struct crm_config *config, const char *id)
{
    const char *colon = strchr(id, ':');
    bool resource = config->file == CRM_RESOURCES;
    size_t at = 0;
    for (; at < config->count; at++) {
        const char *type = text_of(config, at, "type");
        const char *name = text_of(config, at, files[config->file].id_field);
        if (!resource && strcmp(name, id) == 0)
            break;
        if (resource && colon != NULL && strlen(type) == (size_t)(colon - id) &&
            strncmp(type, id, strlen(type)) == 0 && strcmp(name, colon + 1) == 0)
            break;
    }
    return at;
}

ProtobufCMessage *crm_config_find(const struct crm_config *config, const char *id)
{
    size_t at = find_section(config, id);
    return at < config->count ? config->sections[at].message : NULL;
}

static Atoll__Ha__V1__Resource *copy_with_full_sid(const struct crm_config *config, size_t at)
{
    Atoll__Ha__V1__Resource *copy = atl_arena_copy(config->arena, config->sections[at].message, sizeof *copy);
    copy->sid = atl_arena_format(config->arena, "%s:%s", copy->type ?: "", copy->sid ?: "");
    return copy;
}

Atoll__Ha__V1__Resource *crm_resource(const struct crm_config *config, const char *sid)
{
    size_t at = find_section(config, sid);
    return at < config->count ? copy_with_full_sid(config, at) : NULL;
}

Atoll__Ha__V1__Resource **crm_resources(const struct crm_config *config, size_t *ret_count)
{
    Atoll__Ha__V1__Resource **list =
        atl_arena_array(config->arena, Atoll__Ha__V1__Resource *, config->count + 1);
    for (size_t i = 0; i < config->count; i++)
        list[i] = copy_with_full_sid(config, i);
    *ret_count = config->count;
    return list;
}

static void *copy_sections(const struct crm_config *config, size_t size, size_t *ret_count)
{
    void **list = atl_arena_array(config->arena, void *, config->count + 1);
    for (size_t i = 0; i < config->count; i++)
        list[i] = atl_arena_copy(config->arena, config->sections[i].message, size);
    *ret_count = config->count;
    return list;
}

Atoll__Ha__V1__Rule **crm_rules(const struct crm_config *config, size_t *ret_count)
{
    return copy_sections(config, sizeof(Atoll__Ha__V1__Rule), ret_count);
}

Atoll__Ha__V1__Group **crm_groups(const struct crm_config *config, size_t *ret_count)
{
    return copy_sections(config, sizeof(Atoll__Ha__V1__Group), ret_count);
}

Atoll__Ha__V1__Fencing **crm_fencings(const struct crm_config *config, size_t *ret_count)
{
    return copy_sections(config, sizeof(Atoll__Ha__V1__Fencing), ret_count);
}

bool crm_list_has(const char *list, const char *word)
{
    size_t size = strlen(word);
    for (const char *at = list ?: ""; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length == size && length > 0 && memcmp(at, word, size) == 0)
            return true;
        at += length;
    }
    return false;
}

/* --- changing --- */

/*
 * Builds a section from `head` (type and id) and the request parameters that match settings of the file.
 * Returns NULL with ATL_E_INVALID in err if the file cannot hold a value.
 */
static ProtobufCMessage *settings_from_request(const struct crm_config *config,
                                               const struct atl_param head[2],
                                               const struct atl_message *table,
                                               const ProtobufCMessage *request, struct atl_error *err)
{
    static const char *const not_settings[] = {"digest", "delete", "password", "local-disks", NULL};
    const struct atl_message *to = files[config->file].table;
    struct atl_param *params = NULL;
    size_t count = 0;
    size_t kept = 2;
    ProtobufCMessage *message = NULL;
    struct atl_errors *errors = atl_arena_new(config->arena, struct atl_errors);
    atl_params_encode(table, request, config->arena, &params, &count);
    struct atl_param *all = atl_arena_array(config->arena, struct atl_param, count + kept);
    memcpy(all, head, kept * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        bool keep = strcmp(params[i].name, head[0].name) != 0 && strcmp(params[i].name, head[1].name) != 0;
        for (const char *const *name = not_settings; *name != NULL; name++)
            keep = keep && strcmp(params[i].name, *name) != 0;
        if (keep)
            all[kept++] = params[i];
    }
    if (atl_params_decode(to, all, kept, config->arena, &message, errors) == ATL_OK)
        return message;
    (void)!atl_fail(err, ATL_E_INVALID, errors->items[0].field, "%s", errors->items[0].text);
    return NULL;
}

enum atl_code crm_config_add(struct crm_config *config, const char *type, const char *id,
                             const struct atl_message *table, const ProtobufCMessage *request,
                             struct atl_error *err)
{
    const char *name =
        config->file == CRM_RESOURCES ? atl_arena_format(config->arena, "%s:%s", type, id) : id;
    const struct atl_param head[] = {{"type", type}, {files[config->file].id_field, id}};
    if (find_section(config, name) < config->count)
        return atl_fail(err, ATL_E_EXISTS, files[config->file].id_field, "%s '%s' already defined",
                        files[config->file].noun, name);
    ProtobufCMessage *message = settings_from_request(config, head, table, request, err);
    if (message == NULL)
        return ATL_E_INVALID;
    struct atl_section *sections = atl_arena_array(config->arena, struct atl_section, config->count + 1);
    if (config->count > 0)
        memcpy(sections, config->sections, config->count * sizeof *sections);
    sections[config->count++] = (struct atl_section){.name = id, .message = message};
    config->sections = sections;
    return ATL_OK;
}

static void delete_settings(const struct crm_config *config, ProtobufCMessage *message, const char *list,
                            struct atl_errors *errors)
{
    const struct atl_message *table = files[config->file].table;
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        const char *name = atl_arena_strndup(config->arena, at, length);
        at += length;
        if (length == 0 ||
            (config->file == CRM_FENCE && strcmp(name, "password") == 0)) /* stored in a separate file */
            continue;
        bool fixed =
            strcmp(name, "type") == 0 || strcmp(name, files[config->file].id_field) == 0 ||
            (files[config->file].required != NULL && strcmp(name, files[config->file].required) == 0);
        if (atl_message_field(table, name) == NULL)
            atl_errors_add(errors, "delete", "unknown option '%s'", name);
        else if (fixed)
            atl_errors_add(errors, "delete", "unable to delete required option '%s'", name);
        else
            (void)atl_message_clear(table, message, name);
    }
}

enum atl_code crm_config_set(struct crm_config *config, const char *id, const struct atl_message *table,
                             const ProtobufCMessage *request, struct atl_errors *errors,
                             struct atl_error *err)
{
    ProtobufCMessage *message = crm_config_find(config, id);
    const char *list = atl_message_text(table, request, "delete", config->arena);
    if (message == NULL)
        return atl_fail(err, ATL_E_ABSENT, files[config->file].id_field, "no such %s%s '%s'",
                        config->file == CRM_RULES ? "ha " : "", files[config->file].noun, id);
    ATL_TRY(atl_digest_check(config->digest, atl_message_text(table, request, "digest", config->arena), err));
    size_t at = find_section(config, id);
    const struct atl_param head[] = {
        {"type", text_of(config, at, "type")},
        {files[config->file].id_field, text_of(config, at, files[config->file].id_field)}};
    const ProtobufCMessage *change = settings_from_request(config, head, table, request, err);
    if (change == NULL)
        return ATL_E_INVALID;
    atl_message_merge(files[config->file].table, message, change, config->arena);
    if (list != NULL)
        delete_settings(config, message, list, errors);
    if (errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", errors->items[0].text);
    return ATL_OK;
}

/* A block with a faulty header is kept with the section before it, and must outlive that section. */
static void save_stray_lines(struct crm_config *config, const struct atl_section *section)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    for (size_t i = 0; i < section->unknown_count; i++)
        if (section->unknown[i].key[0] == '\0')
            atl_buf_printf(&lines, "%s\n", section->unknown[i].value);
    if (lines.length > 0)
        config->stray_lines = atl_arena_format(config->arena, "%s%s", config->stray_lines ?: "", lines.data);
}

static void remove_section(struct crm_config *config, size_t at)
{
    save_stray_lines(config, &config->sections[at]);
    config->count--;
    memmove(config->sections + at, config->sections + at + 1,
            (config->count - at) * sizeof config->sections[0]);
}

enum atl_code crm_config_remove(struct crm_config *config, const char *id, struct atl_error *err)
{
    size_t at = find_section(config, id);
    if (at == config->count)
        return atl_fail(err, ATL_E_ABSENT, files[config->file].id_field, "no such %s%s '%s'",
                        config->file == CRM_RULES ? "ha " : "", files[config->file].noun, id);
    remove_section(config, at);
    return ATL_OK;
}

/* Returns the list without the word; the result may be "". */
static char *list_without(const char *list, const char *word, struct atl_arena *arena)
{
    char *out = atl_arena_alloc(arena, strlen(list) + 1);
    size_t size = 0;
    for (const char *at = list; *at != '\0';) {
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length > 0 && (length != strlen(word) || memcmp(at, word, length) != 0)) {
            if (size > 0)
                out[size++] = ',';
            memcpy(out + size, at, length);
            size += length;
        }
        at += length;
    }
    out[size] = '\0';
    return out;
}

bool crm_rules_forget(struct crm_config *rules, const char *sid)
{
    bool changed = false;
    for (size_t i = 0; i < rules->count;) {
        Atoll__Ha__V1__Rule *rule = (Atoll__Ha__V1__Rule *)rules->sections[i].message;
        if (!crm_list_has(rule->resources, sid)) {
            i++;
            continue;
        }
        changed = true;
        rule->resources = list_without(rule->resources, sid, rules->arena);
        if (rule->resources[0] == '\0')
            remove_section(rules, i);
        else
            i++;
    }
    return changed;
}

/* --- rules --- */

enum atl_code crm_rule_complete(const Atoll__Ha__V1__Rule *rule, struct atl_errors *errors,
                                struct atl_error *err)
{
    bool nodes = strcmp(rule->type, "node-affinity") == 0;
    if (rule->resources == NULL || rule->resources[0] == '\0')
        atl_errors_add(errors, "resources", "a rule needs at least one resource");
    if (nodes && (rule->nodes == NULL || rule->nodes[0] == '\0'))
        atl_errors_add(errors, "nodes", "missing: a node-affinity rule needs a list of nodes");
    if (nodes && rule->affinity != NULL)
        atl_errors_add(errors, "affinity", "not allowed in a node-affinity rule");
    if (!nodes && rule->affinity == NULL)
        atl_errors_add(errors, "affinity", "missing: positive (same node) or negative (separate nodes)");
    if (!nodes && rule->nodes != NULL)
        atl_errors_add(errors, "nodes", "not allowed in a resource-affinity rule");
    if (!nodes && rule->has_strict)
        atl_errors_add(errors, "strict", "a rule of type resource-affinity is always strict");
    if (errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", errors->items[0].text);
    return ATL_OK;
}
