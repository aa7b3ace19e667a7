/* The permissions, HA settings and jobs of a guest in the bin; see belongings.h. */
#include "core/bin/belongings.h"

#include "atoll/access/v1/access.atl.h"
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/bin/v1/record.msg.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/guest/guest.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/config/file_kinds.h"

const char *const compute_bin_files[] = {"ha/resources.cfg", "ha/rules.cfg", "jobs.cfg", "replication.cfg",
                                         NULL};

struct belonging_kind {
    const char *name;
    const char *noun;
    const char *path;
    const char *type; /* of its sections; NULL: any */
    const struct atl_rpc *create;
    const struct atl_rpc *update; /* NULL: the object belongs to one guest; otherwise it has a list of them */
};

/* Returns the table, which ends with a row without a name. The addresses of methods are no constants. */
static const struct belonging_kind *list_kinds(struct atl_arena *arena)
{
    const struct belonging_kind kinds[] = {
        {ATL_BIN_PERMISSION, "permission", NULL, NULL, &atl_rpc_access_v1_Access_UpdateAcl, NULL},
        {COMPUTE_BIN_HA_RESOURCE, "HA resource", "ha/resources.cfg", NULL, &atl_rpc_ha_v1_Ha_AddResource,
         NULL},
        {"ha-rule", "HA rule", "ha/rules.cfg", NULL, &atl_rpc_ha_v1_Ha_AddRule, &atl_rpc_ha_v1_Ha_SetRule},
        {"vzdump", "job", "jobs.cfg", "vzdump", &atl_rpc_backup_v1_BackupJobs_CreateBackupJob,
         &atl_rpc_backup_v1_BackupJobs_UpdateBackupJob},
        {"restore-test", "job", "jobs.cfg", "restore-test", &atl_rpc_backup_v1_BackupJobs_CreateRestoreTest,
         &atl_rpc_backup_v1_BackupJobs_UpdateRestoreTest},
        {COMPUTE_BIN_REPLICATION, "replication job", "replication.cfg", NULL,
         &atl_rpc_replication_v1_Replication_CreateJob, NULL},
        {0}};
    return atl_arena_copy(arena, kinds, sizeof kinds);
}

/* Returns NULL for the kind of a later release. */
static const struct belonging_kind *find_kind(const char *name, struct atl_arena *arena)
{
    const struct belonging_kind *kind = list_kinds(arena);
    while (kind->name != NULL && strcmp(kind->name, name) != 0)
        kind++;
    return kind->name != NULL ? kind : NULL;
}

struct settings {
    struct atl_param *items;
    size_t count;
    size_t capacity;
};

static const char *value_of(const struct settings *settings, const char *name)
{
    const struct atl_param *param = ATL_FIND(settings->items, settings->count, name, name);
    return param != NULL ? param->value : NULL;
}

static void set_value(struct settings *settings, const char *name, const char *value, struct atl_arena *arena)
{
    struct atl_param *param = ATL_FIND(settings->items, settings->count, name, name);
    if (param != NULL)
        param->value = value;
    else
        ATL_PUSH(arena, settings, (struct atl_param){name, value});
}

/* Returns the settings of each section; one without any ends the list. */
static struct settings *read_sections(const char *path, const char *text, struct atl_arena *arena)
{
    const struct atl_file_kind *file = atl_file_kind_of(path);
    struct atl_section *sections = NULL;
    size_t count = 0;
    size_t found = 0;
    if (atl_sections_decode(file->table, "type", file->id_field, text, strlen(text), arena, &sections, &count,
                            NULL) != ATL_OK)
        count = 0;
    struct settings *all = atl_arena_array(arena, struct settings, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct settings one = {0};
        if (sections[i].message != NULL)
            atl_params_encode(file->table, sections[i].message, arena, &one.items, &one.count);
        one.capacity = one.count;
        if (value_of(&one, "type") != NULL && value_of(&one, file->id_field) != NULL)
            all[found++] = one;
    }
    return all;
}

/* Returns the guest as the objects of this kind name it. */
static const char *name_guest(const struct belonging_kind *kind, const Atoll__Bin__V1__Record *record,
                              uint32_t vmid, struct atl_arena *arena)
{
    if (!atl_text_begins(kind->name, "ha-"))
        return atl_arena_format(arena, "%" PRIu32, vmid);
    return atl_arena_format(arena, "%s:%" PRIu32, compute_guest_kind_from_text(record->type)->ha_type, vmid);
}

/* Returns the name of the list that has the guest, or NULL. */
static const char *find_list(const struct settings *settings, const char *guest, struct atl_arena *arena)
{
    static const char *const lists[] = {"resources", "vmid", "exclude"};
    for (size_t i = 0; i < ATL_COUNT(lists); i++) {
        const struct atl_list members = atl_list_from_text(value_of(settings, lists[i]), arena);
        if (atl_list_has(&members, guest))
            return lists[i];
    }
    return NULL;
}

/* --- at the deletion --- */

static void add_belonging(Atoll__Bin__V1__Record *record, const char *kind, const struct atl_param *params,
                          size_t count, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    auto belonging = pb_bin_belonging_new(arena);
    atl_form_encode(params, count, &form);
    pb_bin_belonging_set_kind(belonging, kind);
    pb_bin_belonging_copy_settings(belonging, arena, form.data);
    pb_bin_record_add_belonging(record, arena, NULL, belonging);
}

void compute_bin_note_accounts(Atoll__Bin__V1__Record *record, const struct atl_acl *acl,
                               struct atl_arena *arena)
{
    static const char *const subjects[] = {
        [ATL_SUBJECT_USER] = "users", [ATL_SUBJECT_GROUP] = "groups", [ATL_SUBJECT_TOKEN] = "tokens"};
    const char *path = atl_arena_format(arena, "/vms/%" PRIu32, record->vmid);
    const struct atl_pool *pool = atl_acl_pool_of(acl, false, atl_path_name(path));
    const struct atl_list owners = atl_bin_owners(acl, record, arena);
    pb_bin_record_copy_pool(record, arena, pool != NULL ? pool->id : NULL);
    pb_bin_record_set_owner(record, owners.items, owners.count);
    for (size_t i = 0; !atl_bin_is_volume(record) && i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        const struct atl_param params[] = {{subjects[rule->kind], rule->subject},
                                           {"roles", rule->role},
                                           {"propagate", rule->propagate ? "1" : "0"}};
        if (strcmp(rule->path, path) == 0)
            add_belonging(record, ATL_BIN_PERMISSION, params, ATL_COUNT(params), arena);
    }
}

static bool names_guest(const struct belonging_kind *kind, const struct settings *section,
                        const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    const char *id = atl_arena_format(arena, "%" PRIu32, record->vmid);
    if (kind->type != NULL && !atl_text_is(value_of(section, "type"), kind->type))
        return false;
    if (kind->update != NULL)
        return find_list(section, name_guest(kind, record, record->vmid, arena), arena) != NULL;
    if (strcmp(kind->name, COMPUTE_BIN_HA_RESOURCE) == 0)
        return atl_text_is(value_of(section, "sid"), id);
    return atl_text_begins(value_of(section, "id"), atl_arena_format(arena, "%s-", id)) &&
           value_of(section, "remove_job") == NULL;
}

void compute_bin_note_sections(Atoll__Bin__V1__Record *record, const char *path, const char *text,
                               struct atl_arena *arena)
{
    const struct belonging_kind *kinds = list_kinds(arena);
    for (const struct settings *section = read_sections(path, text, arena); section->count > 0; section++)
        for (const struct belonging_kind *kind = kinds; kind->name != NULL; kind++)
            if (atl_text_is(kind->path, path) && names_guest(kind, section, record, arena))
                add_belonging(record, kind->name, section->items, section->count, arena);
}

/* --- at the restore --- */

const char *compute_bin_file_of(const Atoll__Bin__V1__Belonging *belonging)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct belonging_kind *kind = find_kind(belonging->kind, &arena);
    return kind != NULL && kind->update != NULL ? kind->path : NULL;
}

/* Leaves out the settings that only the file has. */
static void set_call(struct compute_bin_call *call, const struct atl_rpc *rpc,
                     const struct settings *settings, struct atl_arena *arena)
{
    struct settings known = {0};
    for (size_t i = 0; i < settings->count; i++)
        if (settings->items[i].value != NULL &&
            atl_message_field(rpc->input, settings->items[i].name) != NULL)
            ATL_PUSH(arena, &known, settings->items[i]);
    call->rpc = rpc;
    if (atl_params_decode(rpc->input, known.items, known.count, arena, &call->input,
                          atl_arena_new(arena, struct atl_errors)) != ATL_OK)
        call->input = NULL;
}

struct returning {
    const struct belonging_kind *kind;
    const Atoll__Bin__V1__Record *record;
    const char *guest; /* with its new id */
    struct settings saved;
    struct atl_arena *arena;
};

/* A job that selects its guests in another way by now stays as it is. */
static void plan_member(struct returning *back, const char *present, struct compute_bin_call *call)
{
    struct atl_arena *arena = back->arena;
    const char *id_field = atl_file_kind_of(back->kind->path)->id_field;
    const char *id = value_of(&back->saved, id_field) ?: "";
    const char *list =
        find_list(&back->saved, name_guest(back->kind, back->record, back->record->vmid, arena), arena);
    const struct settings *section = read_sections(back->kind->path, present, arena);
    call->title = atl_arena_format(arena, "%s %s", back->kind->noun, id);
    while (section->count > 0 && !atl_text_is(value_of(section, id_field), id))
        section++;
    if (list == NULL)
        return;
    const bool excludes = strcmp(list, "exclude") == 0;
    if (section->count == 0) {
        set_value(&back->saved, list, back->guest, arena);
        if (!excludes &&
            (back->record->leaves_jobs || back->kind->type == NULL)) /* it went with its last guest */
            set_call(call, back->kind->create, &back->saved, arena);
        return;
    }

    const char *members = value_of(section, list);
    if (find_list(section, back->guest, arena) != NULL ||
        (members == NULL && !(excludes && atl_text_is(value_of(section, "all"), "1"))))
        return;
    struct atl_param change[] = {
        {id_field, id},
        {"type", value_of(section, "type")},
        {list, members != NULL ? atl_arena_format(arena, "%s,%s", members, back->guest) : back->guest}};
    set_call(call, back->kind->update, &(const struct settings){change, ATL_COUNT(change), 0}, arena);
}

static void plan_own(struct returning *back, struct compute_bin_call *call)
{
    struct atl_arena *arena = back->arena;
    struct settings *saved = &back->saved;
    if (strcmp(back->kind->name, ATL_BIN_PERMISSION) == 0) {
        call->title =
            atl_arena_format(arena, "role %s of %s", value_of(saved, "roles") ?: "", saved->items[0].value);
        set_value(saved, "path", atl_arena_format(arena, "/vms/%s", back->guest), arena);
    } else if (strcmp(back->kind->name, COMPUTE_BIN_HA_RESOURCE) == 0) {
        call->ha_state = value_of(saved, "state") ?: "started";
        set_value(saved, "sid", back->guest, arena);
        set_value(saved, "state", "ignored", arena);
        set_value(saved, "local-disks", "1", arena);
    } else {
        const char *number = strchr(value_of(saved, "id") ?: "", '-') ?: "-0";
        set_value(saved, "id", atl_arena_format(arena, "%s%s", back->guest, number), arena);
        set_value(saved, "source", NULL, arena);
    }
    set_call(call, back->kind->create, saved, arena);
}

struct compute_bin_call compute_bin_plan_call(const Atoll__Bin__V1__Record *record,
                                              const Atoll__Bin__V1__Belonging *belonging, uint32_t vmid,
                                              const char *present, struct atl_arena *arena)
{
    struct returning back = {.kind = find_kind(belonging->kind, arena), .record = record, .arena = arena};
    if (back.kind == NULL ||
        atl_form_params(belonging->settings, strlen(belonging->settings), arena, &back.saved.items,
                        &back.saved.count, NULL) != ATL_OK ||
        back.saved.count == 0)
        return (struct compute_bin_call){.title = belonging->kind, .rpc = list_kinds(arena)->create};

    struct compute_bin_call call = {.title = back.kind->noun};
    back.saved.capacity = back.saved.count;
    back.guest = name_guest(back.kind, record, vmid, arena);
    if (back.kind->update != NULL)
        plan_member(&back, present, &call);
    else
        plan_own(&back, &call);
    return call;
}
