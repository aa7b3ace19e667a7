/* Volumes in guest configurations; see uses.h. A line counts even if the rest of it is invalid. */
#include "core/uses.h"

#include <stdio.h>
#include <string.h>

#include "core/plan.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

uint32_t storage_guest_of_path(const char *path, bool *ret_container)
{
    char kind[16];
    unsigned int vmid = 0;
    int used = 0;
    if (sscanf(path, "nodes/%*[^/]/%15[^/]/%9u.conf%n", kind, &vmid, &used) != 2 || used == 0 ||
        path[used] != '\0')
        return 0;
    *ret_container = strcmp(kind, "lxc") == 0;
    return *ret_container || strcmp(kind, "qemu-server") == 0 ? vmid : 0;
}

static bool names_volume(const char *key)
{
    static const char *const kinds[] = {"ide",    "sata", "scsi",   "virtio",  "efidisk", "tpmstate",
                                        "unused", "mp",   "rootfs", "vmstate", "cdrom"};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        size_t length = strlen(kinds[i]);
        if (strncmp(key, kinds[i], length) == 0 && key[length + strspn(key + length, "0123456789")] == '\0')
            return true;
    }
    return false;
}

static void read_part(char *part, struct storage_use *use, struct atl_buf *options)
{
    char *equals = part + strcspn(part, "=:/");
    if (*equals != '=') {
        if (*equals != '\0')
            use->volid = atl_text_trim(part);
        return;
    }
    *equals = '\0';
    const char *key = atl_text_lower(atl_text_trim(part));
    const char *value = atl_text_trim(equals + 1);
    if (strcmp(key, "file") == 0 || strcmp(key, "volume") == 0 || strcmp(key, "path") == 0)
        use->volid = value;
    else if (strcmp(key, "size") != 0 && strcmp(key, "format") != 0)
        atl_buf_printf(options, ",%s=%s", key, value);
    use->cdrom |= strcmp(key, "media") == 0 && strcasecmp(value, "cdrom") == 0;
    use->read_only |= strcmp(key, "ro") == 0 && strcmp(value, "1") == 0;
}

static void resolve_volume(const struct storage_uses *uses, struct storage_use *use)
{
    struct storage_volume volume;
    struct storage_volume base;
    use->path = use->volid;
    use->storage = storage_config_find(uses->config,
                                       atl_arena_strndup(uses->arena, use->volid, strcspn(use->volid, ":")));
    if (use->storage == NULL ||
        (use->storage->path == NULL && storage_access_of(use->storage) != STORAGE_DEVICES) ||
        storage_volume_parse(use->volid, NULL, &volume, NULL) != ATL_OK)
        return;
    use->path = storage_volume_path(use->storage, &volume, uses->arena);
    use->format = storage_format_to_text(volume.format == STORAGE_ISO_IMAGE ? STORAGE_RAW : volume.format);
    use->owner = volume.vmid;
    use->read_only |= volume.content == STORAGE_ISO;
    if (storage_volume_parse_name(volume.parent, NULL, &base, NULL) == ATL_OK)
        use->parent = storage_volume_path(use->storage, &base, uses->arena);
}

static void read_line(struct storage_uses *uses, char *line, struct storage_use use)
{
    ATL_BUF_AT_EXIT struct atl_buf options = {0};
    char *key = NULL;
    char *value = NULL;
    (void)atl_text_cut_comment(line);
    (void)atl_text_pair(line, &key, &value);
    if (!names_volume(atl_text_lower(key)) && !(uses->with_devices && atl_text_begins(key, "dev")))
        return;
    use.key = key;
    use.cdrom = strcmp(key, "cdrom") == 0;
    for (char *part = atl_text_unquote(value); part != NULL;) {
        char *next = strchr(part, ',');
        if (next != NULL)
            *next++ = '\0';
        read_part(part, &use, &options);
        part = next;
    }
    if (use.volid == NULL || strpbrk(use.volid, ":/") == NULL)
        return; /* "none" */
    const char *name = use.volid + strcspn(use.volid, ":");
    if (*name == ':' && name[1 + strspn(name + 1, "0123456789.")] == '\0')
        return; /* "local:8" requests a new volume */
    use.options = options.length > 0 ? atl_arena_strndup(uses->arena, options.data, options.length) : "";
    resolve_volume(uses, &use);
    ATL_PUSH(uses->arena, uses, use);
}

void storage_uses_read(struct storage_uses *uses, const char *path, const void *bytes, size_t size)
{
    struct atl_lines lines;
    bool container = false;
    uint32_t vmid = storage_guest_of_path(path, &container);
    if (vmid == 0)
        return;
    const char *node = path + strlen("nodes/");
    struct storage_guest *guest = atl_arena_new(uses->arena, struct storage_guest);
    *guest = (struct storage_guest){.vmid = vmid,
                                    .container = container,
                                    .node = atl_arena_strndup(uses->arena, node, strcspn(node, "/")),
                                    .file = atl_arena_strdup(uses->arena, path),
                                    .index = uses->guest_count,
                                    .first_use = uses->count};
    ATL_APPEND(uses->arena, uses->guests, uses->guest_count, &uses->guest_capacity, guest);
    if (atl_lines_init(&lines, bytes, size, uses->arena, NULL) != ATL_OK)
        return;
    struct storage_use use = {.guest = guest};
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        line = atl_text_trim(line);
        use.in_section |= line[0] == '[';
        read_line(uses, line, use);
    }
    guest->use_count = uses->count - guest->first_use;
}

const struct storage_use *storage_uses_find(const struct storage_uses *uses,
                                            const struct storage_volume *volume, const char *node,
                                            bool with_owner)
{
    const struct storage_definition *storage = storage_config_find(uses->config, volume->storage);
    const char *path = storage != NULL ? storage_volume_path(storage, volume, uses->arena) : NULL;
    for (size_t i = 0; path != NULL && i < uses->count; i++) {
        const struct storage_use *use = &uses->items[i];
        if (strcmp(use->path, path) != 0 && (use->parent == NULL || strcmp(use->parent, path) != 0))
            continue;
        bool reaches = storage->shared || strcmp(use->guest->node, node) == 0;
        if (use->guest->vmid == volume->vmid ? with_owner : reaches)
            return use;
    }
    return NULL;
}
