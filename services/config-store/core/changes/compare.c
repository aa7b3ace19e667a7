/* Lets the readers fill the sheets, and makes entries of them. */
#include "core/changes/compare.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "core/changes/sheets.h"
#include "core/tree/path.h"
#include "pure/base/action.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/guest/bin.h"

/* A node exists while it has a file here. */
#define NODE_RECORDS ".state/directory/"

constexpr int ENTRY_BYTES_MAX = 128 << 10;
constexpr int DIFFERENCE_BYTES = 16;
constexpr int KEY_BYTES_MAX = 1100;

/* --- sheets --- */

struct config_sheet *config_sheet_of(struct config_sheets *sheets, const char *object, const char *part)
{
    const char *name = part != NULL ? atl_arena_format(sheets->arena, "%s\n%s", object, part) : object;
    struct config_sheet *sheet = atl_map_get(&sheets->by_name, name);
    if (sheet != NULL)
        return sheet;

    sheet = atl_arena_new(sheets->arena, struct config_sheet);
    *sheet = (struct config_sheet){.object = object, .part = part, .arena = sheets->arena};
    atl_map_put(&sheets->by_name, name, sheet, sheets->arena);
    return sheet;
}

struct config_value *config_sheet_put(struct config_sheet *sheet, enum config_side side, const char *key,
                                      const char *text)
{
    struct config_value *value = atl_map_get(&sheet->values, key);
    if (value == NULL) {
        value = atl_arena_new(sheet->arena, struct config_value);
        atl_map_put(&sheet->values, key, value, sheet->arena);
    }
    ATL_PUSH(sheet->arena, &value->lines[side], text);
    return value;
}

void config_sheet_put_file(struct config_sheet *sheet, const char *key,
                           const struct config_changed_file *file)
{
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
        if (file->at[side].bytes != NULL)
            config_sheet_put(sheet, side, key, side == CONFIG_BEFORE ? "old" : "new")->is_secret = true;
}

/* --- texts --- */

void config_texts_of(const struct config_changed_file *file, char *ret_texts[CONFIG_SIDES],
                     struct atl_arena *arena)
{
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
        ret_texts[side] = atl_text_decode(file->at[side].bytes ?: "", file->at[side].size, arena, NULL)
                              ?: atl_arena_strdup(arena, "");
}

void config_texts_trim(char *texts[CONFIG_SIDES], bool (*is_start)(const char *line, const void *user),
                       const void *user)
{
    char *before = texts[CONFIG_BEFORE];
    char *after = texts[CONFIG_AFTER];
    size_t head = 0;
    while (before[head] != '\0' && before[head] == after[head])
        head++;
    while (head > 0 &&
           (before[head - 1] != '\n' || !is_start(before + head, user) || !is_start(after + head, user)))
        head--;
    texts[CONFIG_BEFORE] = before += head;
    texts[CONFIG_AFTER] = after += head;

    char *before_end = before + strlen(before);
    char *after_end = after + strlen(after);
    while (before < before_end && after < after_end && before_end[-1] == after_end[-1]) {
        before_end--;
        after_end--;
    }
    while (*before_end != '\0' &&
           ((before < before_end && before_end[-1] != '\n') || (after < after_end && after_end[-1] != '\n') ||
            !is_start(before_end, user))) {
        before_end++;
        after_end++;
    }
    *before_end = *after_end = '\0';
}

/* --- entries --- */

static const char *text_at(const struct config_value *value, enum config_side side, struct atl_arena *arena)
{
    const struct atl_text_list *lines = &value->lines[side];
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    if (lines->count < 2)
        return lines->count > 0 ? lines->items[0] : NULL;
    for (size_t i = 0; i < lines->count; i++)
        atl_buf_printf(&text, "%s%s", i > 0 ? "\n" : "", lines->items[i]);
    return atl_arena_strdup(arena, text.data);
}

/* Returns NULL if the value is unchanged. */
static Atoll__Changes__V1__Difference *difference_of(const char *key, const struct config_value *value,
                                                     struct atl_arena *arena)
{
    const char *before = text_at(value, CONFIG_BEFORE, arena);
    const char *after = text_at(value, CONFIG_AFTER, arena);
    if (atl_text_is(before, after) && !value->has_moved)
        return NULL;

    auto difference = pb_changes_difference_new(arena);
    difference->key = atl_arena_strndup(arena, key, strnlen(key, KEY_BYTES_MAX));
    pb_changes_difference_set_before(difference, before);
    pb_changes_difference_set_after(difference, after);
    pb_changes_difference_set_follows(difference, value->follows);
    if (value->is_rule && before != NULL)
        pb_changes_difference_set_old_pos(difference, value->position[CONFIG_BEFORE]);
    if (value->is_rule && after != NULL)
        pb_changes_difference_set_new_pos(difference, value->position[CONFIG_AFTER]);
    config_conceal(difference, value->is_secret, arena);
    return difference;
}

static void add_differences(Atoll__Changes__V1__Entry *entry, const struct config_sheet *sheet)
{
    const bool is_brief = sheet->is_brief && sheet->exists[CONFIG_BEFORE] != sheet->exists[CONFIG_AFTER];
    size_t capacity = 0;
    size_t bytes = 0;
    for (size_t i = 0; i < sheet->values.count && !entry->truncated; i++) {
        const struct atl_map_item *item = &sheet->values.items[i];
        if (is_brief && strcmp(item->key, "snapshot") != 0 && strcmp(item->key, "description") != 0)
            continue;
        Atoll__Changes__V1__Difference *difference = difference_of(item->key, item->value, sheet->arena);
        if (difference == NULL)
            continue;
        bytes += DIFFERENCE_BYTES + protobuf_c_message_get_packed_size(&difference->base);
        if (bytes > ENTRY_BYTES_MAX)
            pb_changes_entry_set_truncated(entry, true);
        else
            pb_changes_entry_add_difference(entry, sheet->arena, &capacity, difference);
    }
}

/* Returns -1 for the creation of an object, 1 for its removal, and otherwise 0. */
static int edge_of(const struct config_sheet *sheet)
{
    return sheet->part != NULL ? 0 : sheet->exists[CONFIG_BEFORE] - sheet->exists[CONFIG_AFTER];
}

/* The creation of an object comes before its other entries, and its removal after them. */
static int by_object_and_part(const void *a, const void *b)
{
    const struct config_sheet *left = ((const struct atl_map_item *)a)->value;
    const struct config_sheet *right = ((const struct atl_map_item *)b)->value;
    return strcmp(left->object, right->object)
               ?: ATL_COMPARE(edge_of(left), edge_of(right)) ?: strcmp(left->part ?: "", right->part ?: "");
}

static void add_entry_of(struct config_entries *entries, const struct config_sheet *sheet,
                         const struct config_commit *commit)
{
    static const char *const actions[] = {"create", "change", "delete"};
    struct atl_arena *arena = sheet->arena;
    auto entry = pb_changes_entry_new(arena);
    add_differences(entry, sheet);
    if (entry->n_difference == 0 && edge_of(sheet) == 0 && sheet->lost_volumes.count == 0)
        return;

    entry->id = config_change_id_to_text(
        (struct config_change_id){commit->revision, (uint32_t)entries->count}, arena);
    entry->time = commit->author.time;
    pb_changes_entry_set_action(entry, actions[edge_of(sheet) + 1]);
    pb_changes_entry_set_object(entry, sheet->object);
    pb_changes_entry_set_part(entry, sheet->part);
    pb_changes_entry_set_user(entry, commit->author.user);
    pb_changes_entry_set_via(entry, commit->author.service);
    pb_changes_entry_set_node(entry, commit->author.node);
    pb_changes_entry_set_task(entry, commit->author.task);
    struct atl_action action;
    if (atl_action_from_tag(commit->author.action, &action)) {
        pb_changes_entry_copy_call(entry, arena, action.id);
        pb_changes_entry_copy_undoes(entry, arena, action.undone[0] != '\0' ? action.undone : NULL);
        entry->has_redoes = entry->redoes = action.is_redo;
    }

    auto stored = pb_changes_stored_new(arena);
    stored->entry = entry;
    pb_changes_stored_set_vnet(stored, sheet->vnet);
    pb_changes_stored_set_lost_volume(stored, sheet->lost_volumes.items, sheet->lost_volumes.count);
    ATL_PUSH(arena, entries, stored);
}

/* --- files --- */

static bool read_node_removal(struct config_sheets *sheets, const struct config_changed_file *file)
{
    const char *node = atl_text_after(file->path, NODE_RECORDS);
    if (node != NULL && file->at[CONFIG_AFTER].bytes == NULL)
        config_sheet_of(sheets, atl_arena_format(sheets->arena, "node/%s", node), NULL)
            ->exists[CONFIG_BEFORE] = true;
    return node != NULL;
}

static bool is_unchanged(const struct config_changed_file *file)
{
    const struct config_version *old = &file->at[CONFIG_BEFORE];
    const struct config_version *new = &file->at[CONFIG_AFTER];
    if (old->bytes == NULL || new->bytes == NULL)
        return old->bytes == new->bytes;
    return old->size == new->size && memcmp(old->bytes, new->bytes, old->size) == 0;
}

/* Any other file may hold secrets, so the record has only its name. */
static void read_changed_file(struct config_sheets *sheets, const struct config_changed_file *file)
{
    if (is_unchanged(file) || read_node_removal(sheets, file) || config_read_bin(sheets, file) ||
        config_read_guest(sheets, file) || config_read_firewall(sheets, file) ||
        config_read_accounts(sheets, file) || config_read_settings(sheets, file) ||
        config_read_sections(sheets, file) || config_read_plain_lines(sheets, file) ||
        config_read_secrets(sheets, file))
        return;

    struct config_sheet *sheet =
        config_sheet_of(sheets, atl_arena_format(sheets->arena, "file/%s", file->path), NULL);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
        sheet->exists[side] = file->at[side].bytes != NULL;
    config_sheet_put_file(sheet, "content", file);
}

bool config_changes_wants(const char *path, bool is_deleted)
{
    return config_changes_follows(path) || atl_text_begins(path, ATL_BIN_FOLDER) ||
           strcmp(path, CONFIG_UNDONE_PATH) == 0 || (is_deleted && atl_text_begins(path, NODE_RECORDS));
}

/* Users see a placeholder of the bin as a guest that is gone. A file with further settings is a guest. */
static void skip_placeholder(struct config_version *version, struct atl_arena *arena)
{
    /* with the name and the identity */
    constexpr int LINES_MAX = 6;
    constexpr int BYTES_MAX = 512;
    size_t lines = 0;
    if (version->bytes == NULL || version->size > BYTES_MAX)
        return;
    const char *text = atl_arena_strndup(arena, version->bytes, version->size);
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line))
        lines++;
    if (lines <= LINES_MAX && atl_text_begins(text, ATL_BIN_PLACEHOLDER_MARK) &&
        strstr(text, ATL_BIN_PLACEHOLDER_SETTINGS) != NULL)
        *version = (struct config_version){0};
}

static int by_path(const void *left, const void *right)
{
    return strcmp(((const struct config_changed_file *)left)->path,
                  ((const struct config_changed_file *)right)->path);
}

struct config_entries config_changes_compare(const struct config_commit *commit, struct atl_arena *arena)
{
    struct config_sheets sheets = {.arena = arena};
    struct config_entries entries = {0};
    struct config_changed_file *files = atl_arena_copy(arena, commit->files, commit->count * sizeof *files);
    qsort(files, commit->count, sizeof *files, by_path);
    for (size_t i = 0; i < commit->count; i++) {
        for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++)
            if (config_guest_path(files[i].path).vmid != 0)
                skip_placeholder(&files[i].at[side], arena);
        if (config_changes_wants(files[i].path, files[i].at[CONFIG_AFTER].bytes == NULL))
            read_changed_file(&sheets, &files[i]);
    }

    struct atl_map_item *items = sheets.by_name.items; /* the map is not searched again */
    if (items != NULL)
        qsort(items, sheets.by_name.count, sizeof *items, by_object_and_part);
    for (size_t i = 0; items != NULL && i < sheets.by_name.count; i++)
        add_entry_of(&entries, items[i].value, commit);
    return entries;
}
