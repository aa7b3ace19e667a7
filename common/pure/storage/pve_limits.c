/* What Proxmox VE cannot take; see pve_limits.h. */
#include "pure/storage/pve_limits.h"

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/storage/storage_types.h"

static bool is_mount_key(const char *key)
{
    const char *index = atl_text_after(key, "mp");
    return strcmp(key, "rootfs") == 0 || (index != NULL && index[0] >= '0' && index[0] <= '9');
}

const char *atl_pve_setting(const char *key, const char *value, struct atl_arena *arena)
{
    /* It cannot read a line without a value. For these keys, that differs from a missing line. */
    const bool may_be_empty = key[0] == '\0' || atl_text_begins(key, "lxc.") || strcmp(key, "boot") == 0 ||
                              strcmp(key, "hotplug") == 0;
    if (value[0] == '\0' && !may_be_empty)
        return NULL;
    const bool is_folder = strstr(value, "subvol-") != NULL || strstr(value, "basevol-") != NULL;
    const bool is_path = value[0] == '/' || strstr(value, "volume=/") != NULL;
    if (is_mount_key(key) && is_folder && !is_path && !atl_text_begins(value, "size=") &&
        strstr(value, ",size=") == NULL)
        return atl_arena_format(arena, "%s,size=0T", value);
    return value;
}

/* Returns the length of the line without the " [id=r1234567]" or " # [id=r1234567]" at its end. */
static size_t measure_rule(const char *line, size_t length)
{
    static const char head[] = " [id=r";
    const size_t digits = 7;
    const size_t marked = strlen(head) + digits + 1;
    if (length <= marked || line[length - 1] != ']' || line[0] == '#')
        return length;
    const char *mark = line + length - marked;
    if (!atl_text_begins(mark, head) || strspn(mark + strlen(head), "0123456789abcdef") != digits)
        return length;
    length -= marked;
    return length > 2 && memchr(line, '#', length) == line + length - 1 && line[length - 2] == ' '
               ? length - 2
               : length;
}

const char *atl_pve_firewall(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_text(&out, "");
    while (*text != '\0') {
        const size_t length = strcspn(text, "\n");
        const bool is_own = strncmp(text, "needs_switches:", strlen("needs_switches:")) == 0;
        if (!is_own)
            atl_buf_add(&out, text, measure_rule(text, length));
        text += length;
        if (*text == '\n' && !is_own)
            atl_buf_char(&out, '\n');
        text += *text == '\n';
    }
    return atl_arena_strdup(arena, out.data);
}

const char *atl_pve_snapshot_obstacle(const struct atl_pve_volume *volume)
{
    static const char other_layers[] = "it names the layers of a chain differently";
    const enum atl_storage_kind kind = atl_storage_type_of(volume->storage_type)->kind;
    const bool is_qcow2 = atl_text_ends(volume->volid, ".qcow2");
    if (kind == ATL_STORAGE_UNKNOWN)
        return "the type of its storage is not known";
    if (kind == ATL_STORAGE_GROUP || kind == ATL_STORAGE_LUNS)
        return is_qcow2 ? other_layers : "it has no snapshots of raw volumes on this type of storage";
    if (kind != ATL_STORAGE_FOLDER && kind != ATL_STORAGE_SHARE)
        return NULL;
    if (!is_qcow2)
        return "in a folder, it has snapshots only of qcow2 images";
    return volume->has_chains ? other_layers : NULL;
}
