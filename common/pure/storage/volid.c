/* Owners and users of volumes; see volid.h. */
#include "pure/storage/volid.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int VOLID_MAX = 640;

/* The guest id at the start of the text, if `end` follows it; else 0. */
static uint32_t guest_id(const char *text, char end)
{
    size_t digits = strspn(text, "0123456789");
    uint32_t id = 0;
    if (digits > 9 || text[0] == '0' || text[digits] != end)
        return 0;
    for (size_t i = 0; i < digits; i++)
        id = id * 10 + (uint32_t)(text[i] - '0');
    return id;
}

/* The name without the storage and without the base of a linked clone; NULL: not a volume id. */
static const char *own_name(const char *volid)
{
    const char *colon = volid[0] != '/' ? strchr(volid, ':') : NULL;
    if (colon == NULL)
        return NULL;
    const char *first = strchr(colon, '/');
    const char *second = first != NULL ? strchr(first + 1, '/') : NULL;
    if (first != NULL && second == NULL && atl_text_begins(colon, ":base"))
        return first + 1;
    return second != NULL && guest_id(colon + 1, '/') != 0 ? second + 1 : colon + 1;
}

uint32_t atl_volid_owner(const char *volid)
{
    static const char *const kinds[] = {"vm-", "base-", "subvol-", "basevol-"};
    const char *name = own_name(volid);
    if (name == NULL)
        return 0;
    if (strchr(name, '/') != NULL)
        return strchr(name, '/') == strrchr(name, '/') ? guest_id(name, '/') : 0;
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        if (strncmp(name, kinds[i], strlen(kinds[i])) == 0)
            return guest_id(name + strlen(kinds[i]), '-');
    return 0;
}

bool atl_volid_is_folder(const char *volid)
{
    const char *name = own_name(volid);
    const char *dot = name != NULL ? strrchr(name, '.') : NULL;
    if (name != NULL && (atl_text_begins(name, "subvol-") || atl_text_begins(name, "basevol-")))
        return true;
    return dot != NULL && strcmp(dot, ".subvol") == 0;
}

bool atl_volid_is_lun(const char *volid)
{
    const char *colon = volid[0] != '/' ? strchr(volid, ':') : NULL;
    return colon != NULL && atl_volid_is_lun_name(colon + 1);
}

bool atl_volid_is_lun_name(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.+-";
    if (atl_text_begins(name, "lun"))
        return strcmp(name, "lun0") == 0 || guest_id(name + 3, '\0') != 0;
    for (int i = 0; i < 3; i++) {
        const size_t digits = strspn(name, "0123456789");
        if (digits == 0 || name[digits] != '.')
            return false;
        name += digits + 1;
    }
    return atl_text_begins(name, "scsi-") && name[5] != '\0' && name[strspn(name, allowed)] == '\0';
}

bool atl_volid_same(const char *left, const char *right)
{
    const char *left_name = own_name(left);
    const char *right_name = own_name(right);
    return left_name != NULL && right_name != NULL && strncmp(left, right, strcspn(left, ":") + 1) == 0 &&
           strcmp(left_name, right_name) == 0;
}

/* The text starts with the storage of the volume. Does the rest of the id match? */
static bool value_names(const char *text, size_t size, const char *volid)
{
    char value[VOLID_MAX] = "";
    const char *ends = strchr(volid, ' ') != NULL ? ",\r\t\"" : ",\r\t\" ";
    memcpy(value, text, size < sizeof value ? size : sizeof value - 1);
    value[strcspn(value, ends)] = '\0';
    bool is_base = atl_text_begins(value, volid) && value[strlen(volid)] == '/';
    return is_base || atl_volid_same(value, volid);
}

static bool line_names(const char *line, size_t size, const char *volid)
{
    static const char notes[] = "description";
    size_t storage = strcspn(volid, ":") + 1;
    if (size >= strlen(notes) && memcmp(line, notes, strlen(notes)) == 0)
        return false;
    for (size_t i = 1; i + storage <= size && line[i - 1] != '#'; i++)
        if (line[i] == volid[0] && strchr(" \t=:,\"", line[i - 1]) != NULL &&
            memcmp(line + i, volid, storage) == 0 && value_names(line + i, size - i, volid))
            return true;
    return false;
}

bool atl_volid_named(const char *text, size_t size, const char *volid)
{
    const char *name = own_name(volid);
    if (name == NULL || size == 0)
        return false;
    if (memmem(text, size, name, strlen(name)) == NULL)
        return false;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, text, size, &arena, NULL) != ATL_OK)
        return memmem(text, size, name, strlen(name)) != NULL; /* a damaged file keeps its volumes */
    for (const char *line; (line = atl_lines_next(&lines)) != NULL;)
        if (line_names(line, strlen(line), volid))
            return true;
    return false;
}

uint64_t atl_volid_image_bytes(uint64_t used_bytes)
{
    const uint64_t gib = UINT64_C(1) << 30;
    return (used_bytes + used_bytes / 4 + gib / 2 + gib - 1) / gib * gib;
}

/* A small ext4 spends a fifth on its journal and its inodes, and a large one less than a sixteenth. */
uint64_t atl_volid_image_bytes_for(uint64_t quota_bytes, uint64_t used_bytes)
{
    const uint64_t mib = UINT64_C(1) << 20;
    const uint64_t journal_bytes = used_bytes / 4 < 64 * mib ? used_bytes / 4 : 64 * mib;
    if (quota_bytes == 0)
        return atl_volid_image_bytes(used_bytes);
    return atl_volid_fitted_quota(quota_bytes, used_bytes + used_bytes / 16 + journal_bytes + 2 * mib);
}

/* ZFS lets one write of up to 32 MiB pass the quota, and the copy may be stored less densely. */
uint64_t atl_volid_filling_quota(uint64_t quota_bytes)
{
    const uint64_t mib = UINT64_C(1) << 20;
    return quota_bytes != 0 ? quota_bytes + (quota_bytes / 8 / mib + 32) * mib : 0;
}

uint64_t atl_volid_fitted_quota(uint64_t quota_bytes, uint64_t used_bytes)
{
    const uint64_t mib = UINT64_C(1) << 20;
    return quota_bytes == 0 || used_bytes <= quota_bytes ? quota_bytes : (used_bytes + mib - 1) / mib * mib;
}
