/* Applies the marks to the files that have objects or references. */
#include "pure/config/references.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_fields.h"
#include "pure/config/files.h"
#include "pure/config/firewall_file.h"
#include "pure/config/reference_readers.h"

constexpr int USERS_NAMED = 10;

/* --- formats --- */

/* The applied copy of a file in sdn/ has the format of that file. */
const struct atl_file_kind *atl_link_format_of(const char *path)
{
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    for (const struct atl_file_kind *format = atl_file_kinds; format->path != NULL; format++)
        if (applied != NULL ? atl_text_is(applied, atl_text_after(format->path, "sdn/"))
                            : atl_path_matches(format->path, path))
            return format;
    return NULL;
}

uint64_t atl_link_format_names(const struct atl_file_kind *format)
{
    uint64_t kinds = format->table != NULL ? atl_references_kinds(format->table) : 0;
    for (const struct atl_message *const *more = atl_link_reader_of(format)->tables; *more != NULL; more++)
        kinds |= atl_references_kinds(*more);
    return kinds;
}

uint64_t atl_link_format_defines(const struct atl_file_kind *format)
{
    const uint64_t bridges = format->defines == ATL_OBJECT_VNET ? UINT64_C(1) << ATL_OBJECT_BRIDGE : 0;
    return atl_link_reader_of(format)->defines | bridges |
           (format->defines != ATL_OBJECT_NONE ? UINT64_C(1) << format->defines : 0);
}

/* --- reading --- */

struct atl_object *atl_linked_file_define(struct atl_linked_file *file, enum atl_object_kind kind,
                                          const char *name)
{
    const char *folder = file->format->acl_path;
    const char *acl_path =
        file->format->has_permissions
            ? atl_arena_format(file->arena, "%s%s%s", folder, atl_text_ends(folder, "/") ? "" : "/", name)
            : NULL;
    ATL_PUSH(file->arena, &file->objects, (struct atl_object){kind, name, acl_path, NULL});
    return &file->objects.items[file->objects.count - 1];
}

/* The next apply replaces an applied file. Only the servers are needed until then, for its addresses. */
static bool is_in_force(const struct atl_linked_file *file, const struct atl_reference *reference)
{
    return !atl_text_begins(file->path, ATL_APPLIED_SDN) || reference->mark->kind == ATL_OBJECT_IPAM ||
           reference->mark->kind == ATL_OBJECT_DNS_SERVER;
}

void atl_linked_file_add(struct atl_linked_file *file, struct atl_record record)
{
    const struct atl_references found = atl_references_find(record.table, record.message, file->arena);
    if (found.count == 0)
        return;

    struct atl_record *stored = atl_arena_copy(file->arena, &record, sizeof record);
    ATL_PUSH(file->arena, &file->records, stored);
    for (size_t i = 0; i < found.count; i++)
        if (is_in_force(file, &found.items[i]))
            ATL_PUSH(file->arena, &file->uses, (struct atl_use){found.items[i], stored});
}

static struct atl_linked_file *new_file(const char *path, struct atl_arena *arena)
{
    const struct atl_file_kind *format = atl_link_format_of(path);
    const char *node = atl_text_after(path, "nodes/");
    if (format == NULL)
        return NULL;

    struct atl_linked_file *file = atl_arena_new(arena, struct atl_linked_file);
    file->path = atl_arena_strdup(arena, path);
    file->node = node != NULL ? atl_arena_strndup(arena, node, strcspn(node, "/")) : NULL;
    file->format = format;
    file->arena = arena;
    return file;
}

struct atl_linked_file *atl_linked_file_read(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena)
{
    struct atl_linked_file *file = new_file(path, arena);
    return file != NULL && atl_link_reader_of(file->format)->read(file, size > 0 ? bytes : "", size) ? file
                                                                                                     : NULL;
}

struct atl_linked_file *atl_linked_file_of_firewall(struct atl_fw_file *firewall, struct atl_arena *arena)
{
    struct atl_linked_file *file = new_file(firewall->path, arena);
    atl_assert(file != NULL);
    atl_linked_file_add_firewall(file, firewall);
    return file;
}

/* --- changing --- */

static void note_change(const struct atl_linked_file *file, struct atl_record *record)
{
    record->is_changed = true;
    if (atl_link_reader_of(file->format)->update != NULL)
        atl_link_reader_of(file->format)->update(record);
}

void atl_linked_file_rename(struct atl_linked_file *file, const struct atl_use *use, const char *item)
{
    atl_reference_replace(&use->to, item, file->arena);
    note_change(file, use->by);
}

static void apply_setting(struct atl_linked_file *file, struct atl_record *record,
                          struct atl_mark_pair setting)
{
    struct atl_codec_target target;
    const bool is_known = atl_codec_find(record->table, record->message, setting.field, &target);
    atl_assert(is_known && target.holder != NULL);
    const char *fault =
        atl_codec_value_from_text(atl_codec_fd(target.holder, target.field), setting.text, file->arena,
                                  atl_codec_add(target.holder, target.field, file->arena));
    atl_assert(fault == NULL);
    note_change(file, record);
}

bool atl_linked_file_forget(struct atl_linked_file *file, const struct atl_use *use)
{
    const struct atl_mark *mark = use->to.mark;
    if (mark->on_removal == ATL_ON_REMOVAL_REFUSE || mark->on_removal == ATL_ON_REMOVAL_KEEP)
        return false;

    const bool is_last = atl_reference_is_last(&use->to, file->arena);
    if (is_last && mark->sets.field != NULL)
        apply_setting(file, use->by, mark->sets);
    if (is_last && mark->on_removal == ATL_ON_REMOVAL_SHORTEN)
        return false;

    if (is_last && mark->on_removal == ATL_ON_REMOVAL_REMOVE)
        use->by->is_removed = true;
    else
        atl_linked_file_rename(file, use, NULL);
    return true;
}

bool atl_linked_file_is_changed(const struct atl_linked_file *file)
{
    for (size_t i = 0; i < file->records.count; i++)
        if (file->records.items[i]->is_changed || file->records.items[i]->is_removed)
            return true;
    return false;
}

void atl_linked_file_write(struct atl_linked_file *file, struct atl_buf *out)
{
    atl_buf_text(out, "");
    atl_link_reader_of(file->format)->write(file, out);
}

/* --- messages --- */

const char *atl_use_describe(const struct atl_use *use, struct atl_arena *arena)
{
    const struct atl_record *record = use->by;
    return record->place != NULL
               ? atl_arena_format(arena, "%s (%s%s)", record->title, use->to.setting, record->place)
               : record->title;
}

void atl_users_add(struct atl_users *users, const struct atl_use *use, struct atl_arena *arena)
{
    if (users->last == use->by)
        return;
    users->last = use->by;
    if (++users->count > USERS_NAMED) {
        users->text = atl_arena_format(arena, "%s and %zu more", users->first, users->count - USERS_NAMED);
        return;
    }
    users->text = users->first = atl_arena_format(arena, "%s%s%s", users->first ?: "",
                                                  users->count > 1 ? ", " : "", atl_use_describe(use, arena));
}

void atl_users_add_file(struct atl_users *users, const struct atl_linked_file *file,
                        enum atl_object_kind kind, const char *name)
{
    for (size_t i = 0; file != NULL && i < file->uses.count; i++) {
        const struct atl_use *use = &file->uses.items[i];
        if (use->to.mark->kind == kind && strcmp(use->to.name, name) == 0)
            atl_users_add(users, use, file->arena);
    }
}

enum atl_code atl_users_check(const struct atl_users *users, enum atl_object_kind kind, const char *name,
                              struct atl_error *err)
{
    if (users->count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("object-in-use", "%s '%s' is in use by %s"),
                    atl_object_noun(kind), name, users->text);
}
