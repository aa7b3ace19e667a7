/* Decides from which devices a node imports a pool, and which pool is its own. */
#include "core/zfs_import.h"

#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define BY_HAND "import the right one once with zpool import"

constexpr int LVM_UUID_BYTES = 4 + 32 + 32;

/* Also true with a prefix, as drafts and snapshots have it, and with the doubled hyphens of device mapper. */
static bool names_guest_volume(const char *name)
{
    for (const char *at = name; *at != '\0'; at++) {
        const char *rest = atl_text_after(at, at[0] == 'v' ? "vm-" : "base-");
        if (rest == NULL || (at > name && strchr("-_/", at[-1]) == NULL))
            continue;
        rest += rest[0] == '-';
        const size_t digits = strspn(rest, "0123456789");
        if (digits > 0 && rest[digits] == '-')
            return true;
    }
    return false;
}

enum worker_origin worker_origin_of(const struct worker_block *block)
{
    const char *slash = strrchr(block->path, '/');
    const char *name = slash != NULL ? slash + 1 : block->path;
    if (names_guest_volume(block->volume))
        return WORKER_GUEST_DISK;
    /* The inner devices of LVM have a suffix. The data of a thin pool begins with that of some guest. */
    if (atl_text_after(block->uuid, "LVM-") != NULL && strlen(block->uuid) > LVM_UUID_BYTES)
        return WORKER_GUEST_DISK;
    if (atl_text_after(name, "zd") != NULL || atl_text_after(name, "rbd") != NULL)
        return block->volume[0] == '\0' ? WORKER_GUEST_DISK : WORKER_FOREIGN_DISK;
    const bool is_remote = atl_text_after(name, "nbd") != NULL || strstr(block->path, "/session") != NULL ||
                           strstr(block->path, "/rport-") != NULL ||
                           strstr(block->path, "/nvme-fabrics/") != NULL;
    return is_remote ? WORKER_FOREIGN_DISK : WORKER_LOCAL_DISK;
}

/* --- records --- */

struct worker_pool_record worker_pool_record_read(const char *text)
{
    char digits[24] = "";
    struct worker_pool_record record = {0};
    const size_t length = strcspn(text, " \n");
    if (length < sizeof digits)
        memcpy(digits, text, length);
    if (atl_uint_from_text(digits, &record.guid))
        record.is_found = text[length] == ' ';
    return record;
}

const char *worker_pool_record_write(const struct worker_pool_record *record, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu64 "%s\n", record->guid, record->is_found ? " found" : "");
}

bool worker_pool_may_use(const struct worker_pool_record *record, enum worker_origin origin)
{
    return origin == WORKER_LOCAL_DISK || (origin == WORKER_FOREIGN_DISK && record->guid != 0);
}

/* --- reports --- */

/* The line "id: GUID" follows the line "pool: NAME". Returns 0 at the end. */
static uint64_t next_guid(char **listing, const char *name)
{
    for (bool is_named = false; *listing != NULL;) {
        const char *line = atl_text_trim(strsep(listing, "\n"));
        const char *id = atl_text_after(line, "id: ");
        uint64_t guid = 0;
        if (is_named && id != NULL && atl_uint_from_text(id, &guid))
            return guid;
        is_named = atl_text_is(atl_text_after(line, "pool: "), name);
    }
    return 0;
}

enum atl_code worker_pool_choose(char *listing, const char *name, const struct worker_pool_record *record,
                                 uint64_t *ret_guid, struct atl_error *err)
{
    size_t count = 0;
    uint64_t last = 0;
    for (uint64_t guid = 0; (guid = next_guid(&listing, name)) != 0; count++) {
        last = guid;
        if (guid == record->guid)
            break;
    }
    if (last == 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot import '%s': no such pool on the node's own disks",
                        name);
    if (record->guid != 0 && last != record->guid)
        return atl_fail(err, ATL_E_IO, NULL,
                        "cannot import '%s': the disks have the pool %" PRIu64 " in place of %" PRIu64
                        "; " BY_HAND,
                        name, last, record->guid);
    if (record->guid == 0 && count > 1)
        return atl_fail(err, ATL_E_IO, NULL, "cannot import '%s': %zu pools have that name; " BY_HAND, name,
                        count);
    *ret_guid = last;
    return ATL_OK;
}

const char *worker_pool_next_mount(char **report)
{
    while (*report != NULL) {
        char *line = strsep(report, "\n");
        const char *name = strsep(&line, "\t");
        const bool is_wanted = atl_text_is(strsep(&line, "\t"), "on");
        const bool is_mounted = atl_text_is(strsep(&line, "\t"), "yes");
        const bool is_locked = atl_text_is(strsep(&line, "\t"), "unavailable");
        if (is_wanted && !is_mounted && !is_locked && line != NULL && line[0] == '/' && name[0] != '-')
            return name;
    }
    return NULL;
}
