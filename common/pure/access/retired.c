/* Reads, writes and applies the record of a retired id; see retired.h. */
#include "pure/access/retired.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"

char *atl_retired_path(uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_RETIRED_FOLDER "%" PRIu32, vmid);
}

uint32_t atl_retired_vmid(const char *path)
{
    if (!atl_text_begins(path, ATL_RETIRED_FOLDER))
        return 0;
    const char *name = path + strlen(ATL_RETIRED_FOLDER);
    const size_t digits = strspn(name, "0123456789");
    return digits <= 9 && name[digits] == '\0' && name[0] != '0' ? (uint32_t)strtoul(name, NULL, 10) : 0;
}

struct atl_retired atl_retired_read(const char *text, struct atl_arena *arena)
{
    struct atl_retired retired = {0};
    struct atl_lines lines;
    if (text == NULL || atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return retired;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(line, &key, &value);
        if (strcmp(key, "time") == 0)
            retired.time = strtoll(value, NULL, 10);
        else if (strcmp(key, "owners") == 0)
            retired.owners = atl_list_from_text(value, arena);
        else if (strcmp(key, "storages") == 0)
            retired.storages = atl_list_from_text(value, arena);
        else if (strcmp(key, "guest") == 0)
            atl_list_append(&retired.guests, value, arena);
    }
    return retired;
}

char *atl_retired_write(const struct atl_retired *retired, struct atl_arena *arena)
{
    char *text = atl_arena_format(arena, "time: %" PRId64 "\nowners: %s\nstorages: %s\n", retired->time,
                                  atl_list_to_text(&retired->owners, arena),
                                  atl_list_to_text(&retired->storages, arena));
    for (size_t i = 0; i < retired->guests.count; i++)
        text = atl_arena_format(arena, "%sguest: %s\n", text, retired->guests.items[i]);
    return text;
}

static bool reads_remains(struct atl_subject *subject, const char *path)
{
    return atl_subject_may(subject, path, 0,
                           atl_priv_from_text("VM.Backup") | atl_priv_from_text("VM.Config.Disk"));
}

struct atl_list atl_retired_owners(const struct atl_acl *acl, uint32_t vmid, struct atl_arena *arena)
{
    const char *path = atl_arena_format(arena, "/vms/%" PRIu32, vmid);
    struct atl_list owners = {0};
    for (size_t i = 0; i < acl->user_count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        struct atl_subject subject;
        atl_subject_assume(&subject, acl, acl->users[i].id, &scratch);
        if (atl_subject_may(&subject, path, 0, atl_priv_from_text("VM.Allocate")))
            atl_list_append(&owners, atl_arena_strdup(arena, acl->users[i].id), arena);
    }
    atl_list_sort(&owners);
    return owners;
}

/* Returns the first path on which the subject lacks Datastore.Allocate, or NULL. */
static const char *find_foreign_storage(const struct atl_retired *retired, struct atl_subject *subject,
                                        struct atl_arena *arena)
{
    const atl_privs allocate = atl_priv_from_text("Datastore.Allocate");
    if (retired->storages.count == 0)
        return atl_subject_may(subject, "/storage", 0, allocate) ? NULL : "/storage";
    for (size_t i = 0; i < retired->storages.count; i++) {
        const char *path = atl_arena_format(arena, "/storage/%s", retired->storages.items[i]);
        if (!atl_subject_may(subject, path, 0, allocate))
            return path;
    }
    return NULL;
}

enum atl_code atl_retired_check(const struct atl_retired *retired, uint32_t vmid, struct atl_subject *subject,
                                struct atl_arena *arena, struct atl_error *err)
{
    if (atl_list_has(&retired->owners, subject->user) ||
        reads_remains(subject, atl_arena_format(arena, "/vms/%" PRIu32, vmid)))
        return ATL_OK;
    const char *path = find_foreign_storage(retired, subject, arena);
    if (path == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, "vmid",
                    ATL_CODED("denied-id",
                              "Permission check failed (%s, Datastore.Allocate) for id %" PRIu32
                              ", which has backups, volumes or jobs that are not yours; choose another id"),
                    path, vmid);
}
