/* Turns each form of file into objects and records, and writes it back. */
#include "pure/config/reference_readers.h"

#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/access/v1/realms.atl.h"
#include "atoll/firewall/v1/objects.msg.h"
#include "atoll/firewall/v1/rules.msg.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/pool/v1/pool.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "pure/config/firewall_file.h"
#include "pure/formats/lines.h"

#define BIT(kind) (UINT64_C(1) << ATL_OBJECT_##kind)

/* Returns "100" for "firewall/100.fw". */
static const char *stem_of(const struct atl_linked_file *file)
{
    const char *name = atl_path_name(file->path);
    return atl_arena_strndup(file->arena, name, strcspn(name, "."));
}

/* --- a file that is an object --- */

static bool read_name(struct atl_linked_file *file, const char *, size_t size)
{
    if (size > 0)
        (void)atl_linked_file_define(file, file->format->defines, atl_path_name(file->path));
    return true;
}

static const struct atl_link_reader name_reader = {.read = read_name};

/* --- the settings of a guest, a node or the cluster --- */

static const char *place_of(const struct atl_section *section, struct atl_arena *arena)
{
    if (section->name[0] == '\0')
        return "";
    return strcmp(section->name, "PENDING") == 0 ? ", pending"
                                                 : atl_arena_format(arena, " in snapshot %s", section->name);
}

static bool read_settings(struct atl_linked_file *file, const char *bytes, size_t size)
{
    const struct atl_message *table = file->format->table;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_guest_decode(table, bytes, size, file->arena, &sections, &count, NULL) != ATL_OK)
        return false;

    const char *id = atl_text_ends(file->path, ".conf") ? stem_of(file) : file->node;
    const char *title =
        id != NULL ? atl_arena_format(file->arena, "%s %s", file->format->noun, id) : file->path;
    for (size_t i = 0; i < count; i++)
        if (!atl_text_begins(sections[i].name, "special:")) /* it has former values */
            atl_linked_file_add(file, (struct atl_record){.title = title,
                                                          .place = place_of(&sections[i], file->arena),
                                                          .table = table,
                                                          .message = sections[i].message});
    return true;
}

static const struct atl_link_reader settings_reader = {.read = read_settings};

/* --- section files --- */

static struct atl_objects *open_sections(struct atl_linked_file *file, const struct atl_message *table,
                                         const char *id_field, const char *bytes, size_t size)
{
    const struct atl_collection collection = {.path = file->path,
                                              .table = table,
                                              .id_field = id_field,
                                              .has_typed_ids = table == &atl_msg_ha_v1_Resource};
    struct atl_objects *objects = atl_arena_new(file->arena, struct atl_objects);
    objects->collection = atl_arena_copy(file->arena, &collection, sizeof collection);
    objects->arena = file->arena;
    return atl_objects_read(objects, bytes, size, NULL) == ATL_OK ? objects : NULL;
}

static const char *text_of(const struct atl_objects *objects, const struct atl_section *section,
                           const char *key)
{
    return atl_message_text(objects->collection->table, section->message, key, objects->arena);
}

static void define_vnet(struct atl_linked_file *file, const char *name, const char *zone)
{
    struct atl_object *vnet = atl_linked_file_define(file, ATL_OBJECT_VNET, name);
    vnet->acl_path = zone != NULL ? atl_arena_format(file->arena, "/sdn/zones/%s/%s", zone, name) : NULL;
    vnet->own_file = atl_fw_path(ATL_FW_VNET, name, file->arena);
    (void)atl_linked_file_define(file, ATL_OBJECT_BRIDGE, name);
}

static void define_section(struct atl_linked_file *file, const struct atl_objects *objects,
                           const struct atl_section *section)
{
    const enum atl_object_kind kind = file->format->defines;
    const char *name = section->name;
    const char *order = strrchr(name, '_');
    if (kind == ATL_OBJECT_VNET)
        define_vnet(file, name, text_of(objects, section, "zone"));
    else if (kind == ATL_OBJECT_ROUTE_MAP && order != NULL) /* it exists while it has an entry */
        (void)atl_linked_file_define(file, kind,
                                     atl_arena_strndup(file->arena, name, (size_t)(order - name)));
    else if (kind != ATL_OBJECT_NONE)
        (void)atl_linked_file_define(file, kind, name);
}

static void add_section(struct atl_linked_file *file, const struct atl_objects *objects,
                        const struct atl_section *section)
{
    const bool is_matcher = atl_text_is(text_of(objects, section, "type"), "matcher");
    if (!is_matcher)
        define_section(file, objects, section);
    if (text_of(objects, section, "remove_job") != NULL)
        return; /* the replication job needs its guest's id and its target until it has cleaned up */

    const char *noun = is_matcher ? "matcher" : file->format->noun;
    atl_linked_file_add(
        file, (struct atl_record){.title = atl_arena_format(file->arena, "%s %s", noun, section->name),
                                  .table = objects->collection->table,
                                  .message = section->message});
}

static bool read_sections(struct atl_linked_file *file, const char *bytes, size_t size)
{
    const struct atl_objects *objects = file->content =
        open_sections(file, file->format->table, file->format->id_field, bytes, size);
    for (size_t i = 0; objects != NULL && i < objects->count; i++)
        add_section(file, objects, &objects->items[i]);
    return objects != NULL;
}

static void write_sections(struct atl_linked_file *file, struct atl_buf *out)
{
    struct atl_objects *objects = file->content;
    for (size_t i = 0; i < file->records.count; i++) {
        const struct atl_record *record = file->records.items[i];
        for (size_t k = 0; record->is_removed && k < objects->count; k++)
            if (objects->items[k].message == record->message)
                atl_objects_remove(objects, &objects->items[k]);
    }
    atl_objects_write(objects, out);
}

static const struct atl_link_reader sections_reader = {.read = read_sections, .write = write_sections};

/* The jobs that synchronize realms have a table of their own. No removal changes them. */
static bool read_jobs(struct atl_linked_file *file, const char *bytes, size_t size)
{
    const struct atl_objects *syncs = open_sections(file, &atl_msg_access_v1_SyncJob, "id", bytes, size);
    for (size_t i = 0; syncs != NULL && i < syncs->count; i++)
        if (text_of(syncs, &syncs->items[i], "realm") != NULL)
            add_section(file, syncs, &syncs->items[i]);
    return read_sections(file, bytes, size);
}

static const struct atl_link_reader jobs_reader = {
    .read = read_jobs, .write = write_sections, .tables = {&atl_msg_access_v1_SyncJob}};

/* --- mappings and CPU models: a line that ends in the id, then indented lines --- */

struct catalog {
    const char **items; /* the lines; NULL: removed */
    size_t count;
    size_t capacity;
};

static void add_map_line(struct atl_linked_file *file, const char *id, const char **line)
{
    const struct atl_message *table = file->format->table;
    char *key = NULL;
    char *value = NULL;
    ProtobufCMessage *entry = NULL;
    (void)atl_text_pair(atl_text_trim(atl_arena_strdup(file->arena, *line)), &key, &value);
    if (table == NULL || strcmp(key, "map") != 0 ||
        atl_property_decode(table, value, "map", file->arena, &entry, NULL) != ATL_OK)
        return;
    atl_linked_file_add(
        file, (struct atl_record){.title = atl_arena_format(file->arena, "%s %s", file->format->noun, id),
                                  .place = "",
                                  .table = table,
                                  .message = entry,
                                  .source = line});
}

static bool read_catalog(struct atl_linked_file *file, const char *bytes, size_t size)
{
    struct catalog *catalog = file->content = atl_arena_new(file->arena, struct catalog);
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, file->arena, NULL) != ATL_OK)
        return false;
    for (const char *line; (line = atl_lines_next(&lines)) != NULL;)
        ATL_PUSH(file->arena, catalog, line);

    const char *id = NULL;
    for (size_t i = 0; i < catalog->count; i++) {
        const char *line = catalog->items[i];
        const char *colon = strchr(line, ':');
        if (strchr(" \t#", line[0]) == NULL) { /* also finds the NUL of an empty line */
            id = atl_text_trim(atl_arena_strdup(file->arena, colon != NULL ? colon + 1 : line));
            (void)atl_linked_file_define(file, file->format->defines, id);
        } else if (id != NULL && line[0] != '\0') {
            add_map_line(file, id, &catalog->items[i]);
        }
    }
    return true;
}

static void write_catalog(struct atl_linked_file *file, struct atl_buf *out)
{
    const struct catalog *catalog = file->content;
    for (size_t i = 0; i < file->records.count; i++)
        if (file->records.items[i]->is_removed)
            *(const char **)file->records.items[i]->source = NULL;

    for (size_t i = 0; i < catalog->count; i++)
        if (catalog->items[i] != NULL)
            atl_buf_printf(out, "%s\n", catalog->items[i]);
}

static const struct atl_link_reader catalog_reader = {.read = read_catalog, .write = write_catalog};

/* --- the firewall --- */

/* Returns the name of a set, an alias or a group of this file, as struct atl_object has it. */
static const char *own_name(const struct atl_linked_file *file, const char *name)
{
    const bool is_guest = ((const struct atl_fw_file *)file->content)->scope == ATL_FW_GUEST;
    return atl_text_lower(is_guest ? atl_arena_format(file->arena, "%s/%s", stem_of(file), name)
                                   : atl_arena_strdup(file->arena, name));
}

/* A name without a scope means the guest's own object, if the guest has one. */
static void resolve_scope(const struct atl_linked_file *file, struct atl_reference *reference)
{
    const struct atl_fw_file *firewall = file->content;
    const enum atl_object_kind kind = reference->mark->kind;
    if (kind != ATL_OBJECT_SET && kind != ATL_OBJECT_ALIAS && kind != ATL_OBJECT_SECURITY_GROUP)
        return;

    const char *name = atl_text_lower(atl_arena_strdup(file->arena, reference->name));
    const bool is_own =
        kind == ATL_OBJECT_ALIAS
            ? atl_fw_entry_find(atl_fw_section_find(firewall, ATL_FW_ALIASES, NULL), name) != NULL
            : kind == ATL_OBJECT_SET && atl_fw_section_find(firewall, ATL_FW_SET, name) != NULL;
    if (atl_text_begins(name, "guest/"))
        reference->name = atl_arena_format(file->arena, "%s%s", stem_of(file), strchr(name, '/'));
    else
        reference->name = is_own ? own_name(file, name) : (atl_text_after(name, "dc/") ?: name);
}

static struct atl_record record_of_rule(const struct atl_fw_entry *entry, struct atl_arena *arena)
{
    auto rule = pb_firewall_rule_new(arena);
    pb_firewall_rule_set_type(rule, entry->rule[ATL_FW_TYPE]);
    pb_firewall_rule_set_action(rule, entry->rule[ATL_FW_ACTION]);
    pb_firewall_rule_set_iface(rule, entry->rule[ATL_FW_IFACE]);
    pb_firewall_rule_set_source(rule, entry->rule[ATL_FW_SOURCE]);
    pb_firewall_rule_set_dest(rule, entry->rule[ATL_FW_DEST]);
    return (struct atl_record){.table = &atl_msg_firewall_v1_Rule, .message = &rule->base};
}

static struct atl_record record_of_member(const struct atl_fw_entry *entry, struct atl_arena *arena)
{
    auto member = pb_firewall_entry_row_new(arena);
    pb_firewall_entry_row_set_cidr(member, entry->value);
    return (struct atl_record){.table = &atl_msg_firewall_v1_EntryRow, .message = &member->base};
}

static void add_entry(struct atl_linked_file *file, enum atl_fw_part part, struct atl_fw_entry *entry)
{
    if (part == ATL_FW_ALIASES && entry->name != NULL)
        (void)atl_linked_file_define(file, ATL_OBJECT_ALIAS, own_name(file, entry->name));
    /* A set may have very many addresses, and no name has a dot or a colon. */
    if (part == ATL_FW_SET ? strpbrk(entry->value, ".:") != NULL
                           : entry->rule == NULL || entry->fault.text != NULL)
        return;

    struct atl_record record =
        part == ATL_FW_SET ? record_of_member(entry, file->arena) : record_of_rule(entry, file->arena);
    record.title = atl_arena_format(file->arena, "%s:%" PRIu32, file->path, entry->line);
    record.source = entry;
    atl_linked_file_add(file, record);
}

void atl_linked_file_add_firewall(struct atl_linked_file *file, struct atl_fw_file *firewall)
{
    file->content = firewall;
    for (size_t i = 0; i < firewall->count; i++) {
        struct atl_fw_section *section = firewall->sections[i];
        if (section->part == ATL_FW_SET || section->part == ATL_FW_GROUP)
            (void)atl_linked_file_define(
                file, section->part == ATL_FW_SET ? ATL_OBJECT_SET : ATL_OBJECT_SECURITY_GROUP,
                own_name(file, section->header.name));
        for (size_t k = 0; k < section->count; k++)
            add_entry(file, section->part, &section->entries[k]);
    }
    for (size_t i = 0; i < file->uses.count; i++)
        resolve_scope(file, &file->uses.items[i].to);
}

static bool read_firewall(struct atl_linked_file *file, const char *bytes, size_t size)
{
    if (atl_fw_scope_of(file->path) == ATL_FW_SCOPES)
        return false;
    struct atl_fw_file *firewall = atl_fw_file_read(file->path, bytes, size, file->arena);
    if (!firewall->is_unreadable)
        atl_linked_file_add_firewall(file, firewall);
    return !firewall->is_unreadable;
}

static void update_entry(struct atl_record *record)
{
    struct atl_fw_entry *entry = record->source;
    entry->raw = NULL;
    if (entry->rule == NULL) {
        entry->value = ((const Atoll__Firewall__V1__EntryRow *)record->message)->cidr;
        return;
    }
    const Atoll__Firewall__V1__Rule *rule = (const void *)record->message;
    entry->rule[ATL_FW_ACTION] = rule->action;
    entry->rule[ATL_FW_SOURCE] = rule->source;
    entry->rule[ATL_FW_DEST] = rule->dest;
}

static void write_firewall(struct atl_linked_file *file, struct atl_buf *out)
{
    const struct atl_fw_file *firewall = file->content;
    size_t left = file->records.count; /* they are in the order of the file */
    for (size_t i = firewall->count; i > 0; i--) {
        struct atl_fw_section *section = firewall->sections[i - 1];
        for (size_t k = section->count; k > 0 && left > 0; k--)
            if (file->records.items[left - 1]->source == &section->entries[k - 1] &&
                file->records.items[--left]->is_removed)
                atl_fw_entry_remove(section, k - 1, file->arena);
    }
    atl_fw_file_write(firewall, out);
}

static const struct atl_link_reader firewall_reader = {
    .read = read_firewall,
    .update = update_entry,
    .write = write_firewall,
    .tables = {&atl_msg_firewall_v1_Rule, &atl_msg_firewall_v1_EntryRow},
    .defines = BIT(SET) | BIT(ALIAS) | BIT(SECURITY_GROUP)};

/* --- user.cfg; acl.h removes its references --- */

static void add_account(struct atl_linked_file *file, const char *noun, const char *id,
                        const struct atl_message *table, ProtobufCMessage *message)
{
    atl_linked_file_add(file, (struct atl_record){.title = atl_arena_format(file->arena, "%s %s", noun, id),
                                                  .table = table,
                                                  .message = message});
}

static void add_permissions(struct atl_linked_file *file, const struct atl_acl *acl)
{
    static const char *const types[] = {
        [ATL_SUBJECT_USER] = "user", [ATL_SUBJECT_GROUP] = "group", [ATL_SUBJECT_TOKEN] = "token"};
    for (size_t i = 0; i < acl->rule_count; i++) {
        auto row = pb_access_acl_row_new(file->arena);
        pb_access_acl_row_set_type(row, types[acl->rules[i].kind]);
        pb_access_acl_row_set_ugid(row, acl->rules[i].subject);
        pb_access_acl_row_set_roleid(row, acl->rules[i].role);
        add_account(file, "permission on", acl->rules[i].path, &atl_msg_access_v1_AclRow, &row->base);
    }
}

static void add_members(struct atl_linked_file *file, const struct atl_acl *acl)
{
    for (size_t i = 0; i < acl->group_count; i++) {
        auto row = pb_access_groups_row_new(file->arena);
        row->users = atl_list_to_text(&acl->groups[i].members, file->arena);
        (void)atl_linked_file_define(file, ATL_OBJECT_GROUP, acl->groups[i].id);
        add_account(file, "group", acl->groups[i].id, &atl_msg_access_v1_GroupsRow, &row->base);
    }
    for (size_t i = 0; i < acl->pool_count; i++) {
        auto row = pb_pool_update_pool_request_new(file->arena);
        row->vms = atl_list_to_text(&acl->pools[i].guests, file->arena);
        row->storage = atl_list_to_text(&acl->pools[i].storages, file->arena);
        (void)atl_linked_file_define(file, ATL_OBJECT_POOL, acl->pools[i].id);
        add_account(file, "pool", acl->pools[i].id, &atl_msg_pool_v1_UpdatePoolRequest, &row->base);
    }
}

static bool read_accounts(struct atl_linked_file *file, const char *bytes, size_t size)
{
    const struct atl_acl *acl = atl_acl_parse(bytes, size, file->arena, NULL);
    for (size_t i = 0; i < acl->user_count; i++) {
        auto row = pb_access_users_row_new(file->arena);
        pb_access_users_row_set_userid(row, acl->users[i].id);
        (void)atl_linked_file_define(file, ATL_OBJECT_USER, acl->users[i].id);
        add_account(file, "user", acl->users[i].id, &atl_msg_access_v1_UsersRow, &row->base);
    }
    for (size_t i = 0; i < acl->token_count; i++)
        (void)atl_linked_file_define(file, ATL_OBJECT_TOKEN, acl->tokens[i].id);
    for (size_t i = 0; i < acl->role_count; i++)
        (void)atl_linked_file_define(file, ATL_OBJECT_ROLE, acl->roles[i].id);

    add_members(file, acl);
    add_permissions(file, acl);
    return true;
}

static const struct atl_link_reader accounts_reader = {
    .read = read_accounts,
    .tables = {&atl_msg_access_v1_UsersRow, &atl_msg_access_v1_GroupsRow, &atl_msg_access_v1_AclRow,
               &atl_msg_pool_v1_UpdatePoolRequest},
    .defines = BIT(USER) | BIT(TOKEN) | BIT(ROLE) | BIT(GROUP) | BIT(POOL)};

const struct atl_link_reader *atl_link_reader_of(const struct atl_file_kind *format)
{
    static const struct atl_link_reader *const readers[] = {
        [ATL_FORM_SECTIONS] = &sections_reader, [ATL_FORM_JOBS] = &jobs_reader,
        [ATL_FORM_SETTINGS] = &settings_reader, [ATL_FORM_GUEST] = &settings_reader,
        [ATL_FORM_CATALOG] = &catalog_reader,   [ATL_FORM_FIREWALL] = &firewall_reader,
        [ATL_FORM_ACCOUNTS] = &accounts_reader, [ATL_FORM_NAME] = &name_reader};
    atl_assert(format->form < ATL_COUNT(readers));
    return readers[format->form];
}
