/* Keeps the warnings about the files of the tree. */
#include "core/tree/faults.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/identity/pool_limits.h"
#include "core/identity/realms.h"
#include "core/tree/pool_names.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/files.h"

constexpr int PER_FILE = 8;

struct lines {
    char *items[PER_FILE + 1];
    size_t count;
};

struct checked_file {
    char *path;
    uint64_t epoch;
    uint64_t number;
    struct lines lines;
};

struct faulty_guest {
    uint32_t vmid;
    struct lines lines;
};

struct config_faults {
    struct checked_file *files; /* checked on demand: they may be large */
    size_t file_count;
    struct faulty_guest *guests; /* sorted by id */
    size_t count;
    size_t capacity;
};

static void check_file(const struct atl_file_kind *kind, const void *bytes, size_t size,
                       struct atl_warnings *warnings)
{
    if (size == 0)
        bytes = "";
    if (kind->form == ATL_FORM_ACCOUNTS)
        atl_acl_check_text(bytes, size, warnings);
    else if (strcmp(kind->path, CONFIG_DOMAINS) == 0)
        config_realms_check(bytes, size, warnings);
    else if (strcmp(kind->path, CONFIG_POOL_LIMITS) == 0)
        config_pool_limits_check(bytes, size, warnings);
    else if (strcmp(kind->path, CONFIG_POOL_NAMES) == 0)
        (void)config_pool_names_parse(bytes, size, warnings->arena, warnings);
    else
        atl_file_check_as(kind, bytes, size, warnings);
}

bool config_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    const struct atl_file_kind *kind = atl_file_kind_of(path);
    if (kind == NULL || (kind->check != ATL_CHECK_CODEC && kind->check != ATL_CHECK_STORE))
        return false;
    check_file(kind, bytes, size, warnings);
    return true;
}

static void clear_lines(struct lines *lines)
{
    while (lines->count > 0)
        free(lines->items[--lines->count]);
}

static struct lines copy_lines(const struct atl_warnings *warnings)
{
    struct lines lines = {.count = 0};
    for (; lines.count < warnings->count && lines.count < PER_FILE; lines.count++)
        lines.items[lines.count] = atl_strdup(warnings->items[lines.count].text);
    if (warnings->count > PER_FILE)
        lines.items[lines.count++] = atl_format("%s: %zu more warnings", warnings->file,
                                                warnings->count + warnings->dropped - PER_FILE);
    return lines;
}

static void forget_file(struct config_faults *faults, size_t at)
{
    clear_lines(&faults->files[at].lines);
    free(faults->files[at].path);
    faults->files[at] = faults->files[--faults->file_count];
}

struct config_faults *config_faults_new(void)
{
    return atl_new0(struct config_faults);
}

void config_faults_free(struct config_faults **faults)
{
    struct config_faults *self = *faults;
    *faults = NULL;
    if (self == NULL)
        return;
    while (self->file_count > 0)
        forget_file(self, 0);
    free(self->files);
    for (size_t i = 0; i < self->count; i++)
        clear_lines(&self->guests[i].lines);
    free(self->guests);
    free(self);
}

void config_faults_guest(struct config_faults *faults, uint32_t vmid, const struct atl_warnings *warnings)
{
    size_t at = faults->count;
    while (at > 0 && faults->guests[at - 1].vmid >= vmid)
        at--;
    if (at < faults->count && faults->guests[at].vmid == vmid) {
        clear_lines(&faults->guests[at].lines);
        faults->count--;
        memmove(&faults->guests[at], &faults->guests[at + 1], (faults->count - at) * sizeof *faults->guests);
    }
    if (warnings->count == 0)
        return;
    if (faults->count == faults->capacity) {
        faults->capacity = faults->capacity * 2 + 16;
        faults->guests = atl_realloc(faults->guests, faults->capacity * sizeof *faults->guests);
    }
    memmove(&faults->guests[at + 1], &faults->guests[at], (faults->count - at) * sizeof *faults->guests);
    faults->guests[at] = (struct faulty_guest){.vmid = vmid, .lines = copy_lines(warnings)};
    faults->count++;
}

static void forget_outdated(struct config_faults *faults, const struct config_tree *tree)
{
    for (size_t at = faults->file_count; at > 0; at--) {
        const struct checked_file *known = &faults->files[at - 1];
        const struct config_file *file = config_tree_get(tree, known->path);
        if (file == NULL || known->epoch != tree->epoch || known->number != file->number)
            forget_file(faults, at - 1);
    }
}

static const struct lines *lines_of(struct config_faults *faults, const struct atl_file_kind *kind,
                                    const struct config_file *file, uint64_t epoch)
{
    const struct checked_file *known = ATL_FIND(faults->files, faults->file_count, path, file->path);
    if (known != NULL)
        return &known->lines;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena, .file = file->path};
    check_file(kind, file->bytes, file->size, &warnings);
    faults->files = atl_realloc(faults->files, (faults->file_count + 1) * sizeof *faults->files);
    faults->files[faults->file_count] = (struct checked_file){.path = atl_strdup(file->path),
                                                              .epoch = epoch,
                                                              .number = file->number,
                                                              .lines = copy_lines(&warnings)};
    return &faults->files[faults->file_count++].lines;
}

static void append_lines(struct config_fault_list *list, const struct lines *lines)
{
    for (size_t i = 0; i < lines->count; i++) {
        if (list->count == CONFIG_FAULTS_LISTED)
            list->more = true;
        else
            list->lines[list->count++] = lines->items[i];
    }
}

/* Lists the files of a row. A '*' must be a folder; the search steps over the rest of each such folder. */
static void append_kind(struct config_faults *faults, const struct config_tree *tree,
                        const struct atl_file_kind *kind, struct config_fault_list *list)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *star = strchr(kind->path, '*');
    if (star == NULL) {
        const struct config_file *file = config_tree_get(tree, kind->path);
        if (file != NULL)
            append_lines(list, lines_of(faults, kind, file, tree->epoch));
        return;
    }

    atl_assert(star[1] == '/');
    const char *folder = atl_arena_strndup(&arena, kind->path, (size_t)(star - kind->path));
    size_t at = config_tree_seek(tree, folder);
    while (at < tree->count && atl_text_begins(tree->files[at]->path, folder)) {
        const char *path = tree->files[at++]->path;
        const char *slash = strchr(path + strlen(folder), '/');
        if (slash == NULL)
            continue;
        const char *owner = atl_arena_strndup(&arena, path, (size_t)(slash - path));
        const struct config_file *file =
            config_tree_get(tree, atl_arena_format(&arena, "%s%s", owner, star + 1));
        if (file != NULL)
            append_lines(list, lines_of(faults, kind, file, tree->epoch));
        at = config_tree_seek(tree, atl_arena_format(&arena, "%s%c", owner, '/' + 1));
    }
}

static bool may_see_faults(struct atl_subject *subject, const struct atl_file_kind *kind)
{
    char path[64];
    char privilege[32];
    const char *whole = kind->status_path ?: kind->acl_path;
    const size_t length = strlen(whole) - (whole[1] != '\0' && atl_text_ends(whole, "/"));
    (void)snprintf(path, sizeof path, "%.*s", (int)length, whole);
    (void)snprintf(privilege, sizeof privilege, "%.*s", (int)strcspn(kind->privileges, " "),
                   kind->privileges);
    const atl_privs needed = atl_priv_from_text(privilege);
    return needed != 0 && atl_subject_may(subject, path, needed, 0);
}

struct config_fault_list config_faults_list(struct config_faults *faults, const struct config_tree *tree,
                                            struct atl_subject *subject)
{
    struct config_fault_list list = {.count = 0};
    forget_outdated(faults, tree);
    for (const struct atl_file_kind *kind = atl_file_kinds; kind->path != NULL; kind++)
        if (kind->check != ATL_CHECK_NONE && kind->form != ATL_FORM_GUEST && may_see_faults(subject, kind))
            append_kind(faults, tree, kind, &list);

    atl_privs audit = atl_priv_from_text("VM.Audit");
    for (size_t i = 0; i < faults->count && i < CONFIG_FAULTS_GUESTS && !list.more; i++) {
        char path[24];
        (void)snprintf(path, sizeof path, "/vms/%u", faults->guests[i].vmid);
        if (atl_subject_may(subject, path, audit, 0))
            append_lines(&list, &faults->guests[i].lines);
    }
    return list;
}
