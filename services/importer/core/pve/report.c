/* Collects the findings of a plan. */
#include <stdarg.h>
#include <stdio.h>

#include "atoll/import/v1/pve.msg.h"
#include "core/pve/planner.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int NOTES_MAX = 250000; /* of one level */

static const char *const level_names[IMPORTER_LEVELS] = {"error", "warning", "change", "add", "keep", "skip"};

void importer_focus(struct importer_import *import, const char *path)
{
    import->part = path != NULL ? importer_part_of(path) : "settings";
    import->vmid = path != NULL ? config_guest_path(path).vmid : 0;
    import->path =
        path != NULL ? atl_text_sanitize(atl_arena_strndup(import->arena, path, strnlen(path, ATL_TEXT_MAX)))
                     : NULL;
}

void importer_note(struct importer_import *import, enum importer_level level, uint32_t line,
                   const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (import->notes[level].count == NOTES_MAX) {
        if (import->notes[IMPORTER_ERROR].count > 0)
            return;
        (void)snprintf(text, sizeof text, "the report would have more than %d entries of the level %s",
                       NOTES_MAX, level_names[level]);
        level = IMPORTER_ERROR;
    }

    auto entry = pb_import_entry_new(import->arena);
    pb_import_entry_set_level(entry, level_names[level]);
    pb_import_entry_set_part(entry, import->part);
    pb_import_entry_set_file(entry, import->path);
    pb_import_entry_copy_text(entry, import->arena, atl_text_sanitize(text));
    if (line != 0 && !import->is_remote) /* the API has no lines */
        pb_import_entry_set_line(entry, line);
    if (import->vmid != 0)
        pb_import_entry_set_vmid(entry, import->vmid);
    typeof(import->notes[0]) *notes = &import->notes[level];
    ATL_PUSH(import->arena, notes, entry);
}

static void on_warning(uint32_t line, const char *text, void *user)
{
    /* The import converts these two, and reports that itself. */
    if (atl_text_after(text, "'maxfiles'") == NULL && atl_text_after(text, "'VM.Monitor'") == NULL)
        importer_note(user, IMPORTER_WARNING, line, "%s", text);
}

struct atl_warnings importer_warnings(struct importer_import *import)
{
    return (struct atl_warnings){.arena = import->arena, .sink = on_warning, .user = import};
}

void importer_add_firewall_fault(struct importer_import *import, const char *path, uint32_t line,
                                 const char *text)
{
    importer_focus(import, path);
    on_warning(line, text, import);
}

const char *importer_first_error(const struct importer_import *import)
{
    if (import->notes[IMPORTER_ERROR].count == 0)
        return NULL;
    const Atoll__Import__V1__Entry *entry = import->notes[IMPORTER_ERROR].items[0];
    return entry->file != NULL ? atl_arena_format(import->arena, "%s: %s", entry->file, entry->text)
                               : entry->text;
}

static void count_entry(Atoll__Import__V1__Report *report, const Atoll__Import__V1__Entry *entry,
                        struct atl_arena *arena)
{
    for (size_t i = 0; i < report->n_counts; i++) {
        if (strcmp(report->counts[i]->level, entry->level) != 0 ||
            strcmp(report->counts[i]->part, entry->part) != 0)
            continue;
        report->counts[i]->count++;
        return;
    }

    auto count = pb_import_count_new(arena);
    count->level = entry->level;
    count->part = entry->part;
    count->count = 1;
    pb_import_report_add_counts(report, arena, NULL, count);
}

static Atoll__Import__V1__Pair **list_pairs(const struct atl_map *names, struct atl_arena *arena)
{
    Atoll__Import__V1__Pair **pairs = atl_arena_array(arena, Atoll__Import__V1__Pair *, names->count + 1);
    for (size_t i = 0; i < names->count; i++) {
        pairs[i] = pb_import_pair_new(arena);
        pb_import_pair_set_source(pairs[i], names->items[i].key);
        pb_import_pair_set_target(pairs[i], names->items[i].value);
    }
    return pairs;
}

Atoll__Import__V1__Report *importer_report(const struct importer_import *import, const char *upid)
{
    auto report = pb_import_report_new(import->arena);
    size_t capacity = 0;
    pb_import_report_set_upid(report, upid);
    report->dry_run = import->in.request->dry_run;
    report->changes = (uint32_t)(import->in.changes->count + import->move_count);
    report->nodes = list_pairs(&import->nodes, import->arena);
    report->n_nodes = import->nodes.count;
    report->bridges = list_pairs(&import->bridges, import->arena);
    report->n_bridges = import->bridges.count;
    for (size_t level = 0; level < IMPORTER_LEVELS; level++) {
        for (size_t i = 0; i < import->notes[level].count; i++) {
            count_entry(report, import->notes[level].items[i], import->arena);
            pb_import_report_add_entries(report, import->arena, &capacity, import->notes[level].items[i]);
        }
    }
    return report;
}
