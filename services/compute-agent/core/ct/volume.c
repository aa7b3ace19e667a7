/* Parses and formats container values: volumes, sizes, paths and MAC addresses. */
#include "core/ct/volume.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/storage/volid.h"

enum compute_ct_volume_kind compute_ct_volume_kind(const char *volume)
{
    if (volume[0] == '/')
        return COMPUTE_CT_HOST_PATH;
    const char *colon = strchr(volume, ':');
    if (colon == NULL || colon == volume || colon[1] == '\0')
        return COMPUTE_CT_VOLUME_BAD;
    const char *rest = colon + 1;
    size_t digits = strspn(rest, "0123456789");
    if (digits > 0 &&
        (rest[digits] == '\0' || (rest[digits] == '.' && rest[digits + 1] != '\0' &&
                                  rest[digits + 1 + strspn(rest + digits + 1, "0123456789")] == '\0')))
        return COMPUTE_CT_VOLUME_NEW;
    return COMPUTE_CT_VOLUME_EXISTING;
}

enum atl_code compute_ct_volume_new(const char *volume, const char *field, struct atl_arena *arena,
                                    const char **ret_store, uint64_t *ret_bytes, struct atl_error *err)
{
    if (compute_ct_volume_kind(volume) != COMPUTE_CT_VOLUME_NEW)
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("new-volume-form", "'%s' is not STORAGE:SIZE with the size in GiB"),
                        volume);
    const char *colon = strchr(volume, ':');
    double gib = strtod(colon + 1, NULL);
    if (gib > 131072)
        return atl_fail(err, ATL_E_INVALID, field, "%s GiB is more than 131072 GiB", colon + 1);
    uint64_t mib = (uint64_t)(gib * 1024);
    if ((double)mib < gib * 1024)
        mib++;
    *ret_store = atl_arena_strndup(arena, volume, (size_t)(colon - volume));
    *ret_bytes = mib << 20;
    return ATL_OK;
}

const char *compute_ct_volume_store(const char *volume, struct atl_arena *arena)
{
    const char *colon = strchr(volume, ':');
    if (volume[0] == '/' || colon == NULL || colon == volume)
        return NULL;
    return atl_arena_strndup(arena, volume, (size_t)(colon - volume));
}

bool compute_ct_volume_owned(const char *volume, uint32_t vmid)
{
    return vmid != 0 && atl_volid_owner(volume) == vmid;
}

static unsigned int unit_shift(char unit)
{
    switch (unit) {
    case 'K':
        return 10;
    case 'M':
        return 20;
    case 'G':
        return 30;
    case 'T':
        return 40;
    default:
        return 0;
    }
}

uint64_t compute_ct_size_bytes(const char *text)
{
    char *end = NULL;
    if (text == NULL || text[0] < '0' || text[0] > '9' || strspn(text, "0123456789.KMGT") != strlen(text))
        return 0;
    double value = strtod(text, &end);
    unsigned int shift = unit_shift(*end);
    if ((*end != '\0' && (shift == 0 || end[1] != '\0')) || value > 1e15)
        return 0;
    double bytes = value * (double)(UINT64_C(1) << shift);
    return bytes < 9e18 ? (uint64_t)bytes : 0;
}

char *compute_ct_size_text(uint64_t bytes, struct atl_arena *arena)
{
    static const char units[] = "TGMK";
    for (unsigned int i = 0; i < 4; i++) {
        unsigned int shift = 40 - 10 * i;
        if ((bytes & ((UINT64_C(1) << shift) - 1)) == 0)
            return atl_arena_format(arena, "%" PRIu64 "%c", bytes >> shift, units[i]);
    }
    return atl_arena_format(arena, "%" PRIu64, bytes);
}

static enum atl_code refuse_shrinking(uint64_t now_bytes, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return atl_fail(err, ATL_E_STATE, "size",
                    ATL_CODED("ct-shrink", "unable to shrink disk size: the volume has %s; if the "
                                           "configuration says otherwise, run 'pct rescan'"),
                    compute_ct_size_text(now_bytes, &arena));
}

enum atl_code compute_ct_resize_bytes(const char *text, uint64_t now_bytes, uint64_t *ret_bytes,
                                      struct atl_error *err)
{
    bool more = text[0] == '+';
    uint64_t bytes = compute_ct_size_bytes(text + (more ? 1 : 0));
    if (bytes == 0)
        return atl_fail(err, ATL_E_INVALID, "size",
                        ATL_CODED("size-change-form", "'%s' is not a size such as 10G or +2G"), text);
    if (more)
        bytes += now_bytes;
    if (bytes < now_bytes)
        return refuse_shrinking(now_bytes, err);
    if (bytes > UINT64_C(131072) << 30)
        return atl_fail(err, ATL_E_INVALID, "size", "'%s' is more than 131072 GiB", text);
    *ret_bytes = (bytes + 0xfffff) & ~UINT64_C(0xfffff); /* whole MiB */
    return ATL_OK;
}

char *compute_ct_path_tidy(const char *path, struct atl_arena *arena)
{
    char *tidy = atl_arena_alloc(arena, strlen(path) + 2);
    size_t length = 0;
    tidy[length++] = '/';
    for (; *path != '\0'; path++)
        if (*path != '/' || tidy[length - 1] != '/')
            tidy[length++] = *path;
    tidy[length > 1 && tidy[length - 1] == '/' ? length - 1 : length] = '\0';
    return tidy;
}

bool compute_ct_path_is_clean(const char *path)
{
    size_t length = strlen(path);
    if (path[0] != '/' || length > 1024)
        return false;
    if (length == 1)
        return true;
    for (const char *at = path; *at != '\0'; at++)
        if ((unsigned char)*at < 0x20 || *at == 0x7f)
            return false;
    for (const char *at = path; *at == '/';) {
        size_t part = strcspn(at + 1, "/");
        if (part == 0 || (part == 1 && at[1] == '.') || (part == 2 && at[1] == '.' && at[2] == '.'))
            return false;
        at += 1 + part;
    }
    return true;
}

void compute_mac_text(const char *prefix, const uint8_t random[6], char ret_mac[COMPUTE_MAC_TEXT])
{
    uint8_t bytes[6];
    memcpy(bytes, random, sizeof bytes);
    unsigned int head[3] = {0xBC, 0x24, 0x11};
    int given = 3;
    if (prefix != NULL) {
        int got = sscanf(prefix, "%2x:%2x:%2x", &head[0], &head[1], &head[2]);
        given = got > 0 ? got : 3;
    }
    for (int i = 0; i < given; i++)
        bytes[i] = (uint8_t)head[i];
    bytes[0] &= 0xFE; /* clear the multicast bit */
    (void)snprintf(ret_mac, COMPUTE_MAC_TEXT, "%02X:%02X:%02X:%02X:%02X:%02X", bytes[0], bytes[1], bytes[2],
                   bytes[3], bytes[4], bytes[5]);
}

/* Compares folder by folder, because a path as the user wrote it may have more slashes. */
bool compute_ct_mount_covers(const Atoll__Lxc__V1__Mp *outer, const Atoll__Lxc__V1__Mp *inner)
{
    if (outer == NULL || inner == NULL || outer->mp == NULL || inner->mp == NULL)
        return false;
    for (const char *above = outer->mp, *below = inner->mp;;) {
        above += strspn(above, "/");
        below += strspn(below, "/");
        const size_t length = strcspn(above, "/");
        if (length == 0)
            return *below != '\0';
        if (strcspn(below, "/") != length || strncmp(above, below, length) != 0)
            return false;
        above += length;
        below += length;
    }
}

const Atoll__Lxc__V1__MpSlot *const *compute_ct_order_mounts(const Atoll__Lxc__V1__Config *config,
                                                             struct atl_arena *arena)
{
    const Atoll__Lxc__V1__MpSlot **order =
        atl_arena_array(arena, const Atoll__Lxc__V1__MpSlot *, config->n_mp + 1);
    size_t count = 0;
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__MpSlot *slot = config->mp[i];
        size_t at = 0;
        if (slot->value == NULL)
            continue;
        while (at < count && !compute_ct_mount_covers(slot->value, order[at]->value))
            at++;
        for (size_t k = count++; k > at; k--)
            order[k] = order[k - 1];
        order[at] = slot;
    }
    order[count] = NULL;
    return order;
}

bool compute_ct_path_covers(const char *folder, const char *path)
{
    const size_t length = strlen(folder);
    return strncmp(path, folder, length) == 0 && (path[length] == '\0' || path[length] == '/');
}

char *compute_ct_volume_request(const char *storage, uint64_t bytes, struct atl_arena *arena)
{
    if (bytes == 0)
        return atl_arena_format(arena, "%s:0", storage);
    const uint64_t mib = (bytes - 1) / (1 << 20) + 1;
    /* The fraction is rounded down; the allocation rounds up to the same MiB. */
    return atl_arena_format(arena, "%s:%" PRIu64 ".%04" PRIu64, storage, mib / 1024,
                            mib % 1024 * 10000 / 1024);
}
