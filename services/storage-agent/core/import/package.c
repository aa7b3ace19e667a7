/* The members of an OVA file, and the manifest of a package; see package.h. */
#include "core/import/package.h"

#include <string.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

const char *storage_member_plain(const char *name)
{
    while (atl_text_begins(name, "./"))
        name += 2;
    return name;
}

const Atoll__Storage__V1__ArchiveMember *storage_members_find(const Atoll__Storage__V1__ReaderResult *result,
                                                              const char *name)
{
    for (size_t i = 0; i < result->n_members; i++)
        if (strcmp(result->members[i]->name, storage_member_plain(name)) == 0)
            return result->members[i];
    return NULL;
}

enum atl_code storage_members_add(Atoll__Storage__V1__ReaderResult *result,
                                  const struct storage_tar_entry *entry, uint64_t archive_bytes,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const char *name = storage_member_plain(entry->name);
    const char *slash = strrchr(name, '/');
    if (name[0] == '/' || strstr(atl_arena_format(arena, "/%s/", name), "/../") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the member '%s' leads out of the archive", name);
    if (entry->oddity != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the member '%s' is %s; an OVA file has only plain files",
                        name, entry->oddity);
    if (entry->offset > archive_bytes || entry->size_bytes > archive_bytes - entry->offset)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the archive is truncated: the member '%s' lacks %" PRIu64 " of its %" PRIu64
                        " bytes",
                        name, entry->offset + entry->size_bytes - archive_bytes, entry->size_bytes);
    if (atl_text_begins(slash != NULL ? slash + 1 : name, "._"))
        return ATL_OK;
    if (storage_members_find(result, name) != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive has the member '%s' twice", name);
    if (result->n_members == STORAGE_MEMBERS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive has more than %d members",
                        STORAGE_MEMBERS_MAX);
    auto member = pb_storage_archive_member_new(arena);
    pb_storage_archive_member_copy_name(member, arena, name);
    member->offset = entry->offset;
    member->size_bytes = entry->size_bytes;
    pb_storage_reader_result_add_members(result, arena, NULL, member);
    return ATL_OK;
}

enum atl_code storage_members_finish(Atoll__Storage__V1__ReaderResult *result, struct atl_error *err)
{
    Atoll__Storage__V1__ArchiveMember **members = result->members;
    Atoll__Storage__V1__ArchiveMember *ovf = NULL;
    for (size_t i = 0; i < result->n_members; i++) {
        if (!storage_name_ends_with(members[i]->name, ".ovf"))
            continue;
        if (ovf != NULL)
            return atl_fail(err, ATL_E_INVALID, NULL, "the archive has two OVF files, '%s' and '%s'",
                            ovf->name, members[i]->name);
        ovf = members[i];
        members[i] = members[0];
        members[0] = ovf;
    }
    if (ovf == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive has no .ovf file");
    const char *folder = ovf->name;
    const size_t length = strrchr(folder, '/') != NULL ? (size_t)(strrchr(folder, '/') + 1 - folder) : 0;
    size_t kept = 0;
    for (size_t i = 0; i < result->n_members; i++) {
        if (strncmp(members[i]->name, folder, length) != 0)
            continue;
        members[i]->name += length;
        members[kept++] = members[i];
    }
    result->n_members = kept;
    return ATL_OK;
}

/* --- the manifest --- */

/* Reads "SHA256(disk.vmdk)= HEX", with or without spaces. Returns the name of the file, or NULL. */
static const char *read_checksum_line(char *line, struct storage_checksum *ret_checksum)
{
    static const struct {
        const char *name, *other_name;
        size_t digits;
    } algorithms[] = {{"sha1", "sha-1", 40}, {"sha256", "sha2-256", 64}, {"sha512", "sha2-512", 128}};
    char *opening = strchr(line, '(');
    char *closing = strrchr(line, ')');
    if (opening == NULL || closing == NULL || closing < opening)
        return NULL;
    *opening = *closing = '\0';
    char *rest = atl_text_trim(closing + 1);
    if (rest[0] != '=')
        return NULL;
    const char *name = atl_text_lower(atl_text_trim(line));
    const char *digits = atl_text_lower(atl_text_trim(rest + 1));
    for (size_t i = 0; i < ATL_COUNT(algorithms); i++) {
        if ((strcmp(name, algorithms[i].name) != 0 && strcmp(name, algorithms[i].other_name) != 0) ||
            strlen(digits) != algorithms[i].digits || digits[strspn(digits, "0123456789abcdef")] != '\0')
            continue;
        *ret_checksum = (struct storage_checksum){algorithms[i].name, digits};
        return storage_member_plain(atl_text_trim(opening + 1));
    }
    return NULL;
}

enum atl_code storage_manifest_find(const void *bytes, size_t size, const char *file, struct atl_arena *arena,
                                    struct storage_checksum *ret_checksum, struct atl_error *err)
{
    struct storage_checksum found = {0};
    struct atl_lines lines = {0};
    if (size == 0)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the manifest is empty; export the machine again, or remove it");
    if (atl_lines_init(&lines, bytes, size, arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest is not text");
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        struct storage_checksum checksum = {0};
        line = atl_text_trim(line);
        if (line[0] == '\0' || line[0] == '#')
            continue;
        const char *name = read_checksum_line(line, &checksum);
        if (name == NULL)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "line %" PRIu32 " of the manifest is not SHA1, SHA256 or SHA512(FILE)= CHECKSUM",
                            lines.number);
        if (strcmp(name, storage_member_plain(file)) == 0)
            found = checksum;
    }
    *ret_checksum = found;
    return ATL_OK;
}
