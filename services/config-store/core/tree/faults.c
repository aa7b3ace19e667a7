/* Keeps the warnings about the files of the tree. */
#include "core/tree/faults.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/identity/pool_limits.h"
#include "core/identity/realms.h"
#include "core/tree/pool_names.h"
#include "pure/files.h"

enum { PER_FILE = 8 };

static const struct {
    const char *path;
    const char *acl_path; /* the reader needs the privilege here */
    const char *privilege;
} cluster_files[] = {
    {"datacenter.cfg", "/", "Sys.Audit"},        {"storage.cfg", "/storage", "Datastore.Audit"},
    {"user.cfg", "/access", "Sys.Audit"},        {"domains.cfg", "/access/realm", "Sys.Audit"},
    {"pools.cfg", "/pool", "Pool.Audit"},        {"ha/resources.cfg", "/", "Sys.Audit"},
    {"ha/rules.cfg", "/", "Sys.Audit"},          {"ha/groups.cfg", "/", "Sys.Audit"},
    {"ha/fence.cfg", "/", "Sys.Audit"},          {"images.cfg", "/", "Sys.Audit"},
    {"sdn/zones.cfg", "/sdn", "SDN.Audit"},      {"sdn/vnets.cfg", "/sdn", "SDN.Audit"},
    {"sdn/subnets.cfg", "/sdn", "SDN.Audit"},    {"sdn/controllers.cfg", "/sdn", "SDN.Audit"},
    {"sdn/fabrics.cfg", "/sdn", "SDN.Audit"},    {"sdn/prefix-lists.cfg", "/sdn", "SDN.Audit"},
    {"sdn/route-maps.cfg", "/sdn", "SDN.Audit"}, {CONFIG_POOL_NAMES, "/pool", "Pool.Audit"},
};

struct lines {
    char *items[PER_FILE + 1];
    size_t count;
};

struct checked_file {
    bool checked;
    uint64_t epoch;
    uint64_t number;
    struct lines lines;
};

struct faulty_guest {
    uint32_t vmid;
    struct lines lines;
};

struct config_faults {
    struct checked_file files[ATL_COUNT(cluster_files)]; /* checked on demand: they may be large */
    struct faulty_guest *guests;                         /* sorted by id */
    size_t count;
    size_t capacity;
};

bool config_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings)
{
    if (size == 0)
        bytes = "";
    if (atl_file_known(path))
        atl_file_check(path, bytes, size, warnings);
    else if (strcmp(path, "user.cfg") == 0)
        atl_acl_check_text(bytes, size, warnings);
    else if (strcmp(path, "domains.cfg") == 0)
        config_realms_check(bytes, size, warnings);
    else if (strcmp(path, CONFIG_POOL_LIMITS) == 0)
        config_pool_limits_check(bytes, size, warnings);
    else if (strcmp(path, CONFIG_POOL_NAMES) == 0)
        (void)config_pool_names_parse(bytes, size, warnings->arena, warnings);
    else
        return false;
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
    for (size_t i = 0; i < ATL_COUNT(self->files); i++)
        clear_lines(&self->files[i].lines);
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

static const struct lines *lines_of(struct checked_file *known, const struct config_file *file,
                                    uint64_t epoch)
{
    if (known->checked && known->epoch == epoch && known->number == file->number)
        return &known->lines;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena, .file = file->path};
    (void)config_file_check(file->path, file->bytes, file->size, &warnings);
    clear_lines(&known->lines);
    *known = (struct checked_file){
        .checked = true, .epoch = epoch, .number = file->number, .lines = copy_lines(&warnings)};
    return &known->lines;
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

struct config_fault_list config_faults_list(struct config_faults *faults, const struct config_tree *tree,
                                            struct atl_subject *subject)
{
    struct config_fault_list list = {.count = 0};
    for (size_t i = 0; i < ATL_COUNT(cluster_files); i++) {
        const struct config_file *file = config_tree_get(tree, cluster_files[i].path);
        atl_privs needed = atl_priv_from_text(cluster_files[i].privilege);
        if (file != NULL && atl_subject_may(subject, cluster_files[i].acl_path, needed, 0))
            append_lines(&list, lines_of(&faults->files[i], file, tree->epoch));
    }
    atl_privs audit = atl_priv_from_text("VM.Audit");
    for (size_t i = 0; i < faults->count && i < CONFIG_FAULTS_GUESTS && !list.more; i++) {
        char path[24];
        (void)snprintf(path, sizeof path, "/vms/%u", faults->guests[i].vmid);
        if (atl_subject_may(subject, path, audit, 0))
            append_lines(&list, &faults->guests[i].lines);
    }
    return list;
}
