/* Volumes in guest configurations; see uses.h. A line counts even if the rest of it is invalid. */
#include "core/uses.h"

#include <stdio.h>
#include <string.h>

#include "core/plan.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"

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

static void read_line(struct storage_uses *uses, const struct storage_guest *guest,
                      const struct atl_guest_line *line)
{
    if (atl_volume_role_of(line->key) == ATL_VOLUME_NONE &&
        !(uses->with_devices && atl_text_begins(line->key, "dev")))
        return;
    const struct atl_guest_volume volume = atl_guest_volume_of(line, uses->arena);
    struct storage_use use = {.guest = guest,
                              .key = volume.key,
                              .volid = volume.volume,
                              .options = volume.options,
                              .in_section = volume.section[0] != '\0',
                              .cdrom = volume.is_cdrom,
                              .read_only = volume.is_read_only};
    if (strpbrk(use.volid, ":/") == NULL)
        return; /* "none" */
    const char *name = use.volid + strcspn(use.volid, ":");
    if (*name == ':' && name[1 + strspn(name + 1, "0123456789.")] == '\0')
        return; /* "local:8" requests a new volume */
    resolve_volume(uses, &use);
    ATL_PUSH(uses->arena, uses, use);
}

void storage_uses_read(struct storage_uses *uses, const char *path, const void *bytes, size_t size)
{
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
    const struct atl_guest_file file = atl_guest_file_read(bytes, size, uses->arena);
    for (size_t i = 0; i < file.count; i++) {
        static const char *const filling[] = {"create", "clone", "restore", "disk", "migrate"};
        const struct atl_guest_line *line = &file.items[i];
        guest->gets_volumes |= line->section[0] == '\0' && strcmp(line->key, "lock") == 0 &&
                               ATL_TEXTS_HAVE(filling, ATL_COUNT(filling), line->value);
        read_line(uses, guest, line);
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
