/* The disks and networks of a guest, and where they go at another site. */
#ifndef SITE_CORE_DEVICES_H
#define SITE_CORE_DEVICES_H

#include "atoll/network/v1/network.pb-c.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "core/guest.h"
#include "pure/base/text.h"

/* Returns the first row of a list reply with this text in a member, or NULL. The member may be NULL. */
#define SITE_FIND_ROW(list, member, text)                                                                    \
    ({                                                                                                       \
        size_t site_at_ = 0;                                                                                 \
        while (site_at_ < (list)->n_entry && !atl_text_is((list)->entry[site_at_]->member, text))            \
            site_at_++;                                                                                      \
        site_at_ < (list)->n_entry ? (list)->entry[site_at_] : NULL;                                         \
    })

enum site_device_kind {
    SITE_DISK,
    SITE_NETWORK,
    SITE_DISC, /* a CD image */
    SITE_HOST_PATH,
};

struct site_device {
    enum site_device_kind kind;
    const char *key; /* "scsi0" */
    const char *value;
    const char *place; /* its storage or bridge */
    bool is_left_out;  /* it has data that a backup lacks */
};

struct site_devices {
    struct site_device *items;
    size_t count;
    size_t capacity;
};

/* Finds the devices in all settings of a guest. type: "qemu" or "lxc". The result has copies. */
struct site_devices site_devices_read(const char *type, const struct atl_params *all,
                                      struct atl_arena *arena);
/* Fails with the cause if this version cannot decode an interface, which a restore must rewrite. */
enum atl_code site_devices_check(const char *type, const struct site_devices *devices,
                                 struct atl_arena *arena, struct atl_error *err);
/* Writes the devices as the JSON object that the state of a plan stores. */
char *site_devices_to_text(const struct site_devices *devices, struct atl_arena *arena);
/* Reads that object. text may be NULL. */
struct site_devices site_devices_from_text(const char *type, const char *text, struct atl_arena *arena);

/* Returns a disk of a VM that no backup of it has, and that a restore of `next` would replace; or NULL. */
const char *site_devices_find_lost(const struct site_devices *present, const struct site_devices *next);

/* Marks the mount points without backup=1 as left out, which is right for the settings in a backup. */
void site_devices_mark_unsaved(struct site_devices *devices, struct atl_arena *arena);
/*
 * Returns the key of a mount point whose files never reached the other site, and which a restore would
 * overwrite; or NULL. A volume that an interrupted run has made unused is safe. originals may be NULL.
 */
const char *site_devices_find_stayed(const struct site_devices *present, const struct site_devices *originals,
                                     struct atl_arena *arena);

/*
 * Returns the left-out mount points that a container gets back after a restore of `next`. An
 * interrupted run may have left those of `originals` among the unused volumes of `present`.
 */
struct site_devices site_devices_list_old_mounts(const struct site_devices *present,
                                                 const struct site_devices *originals,
                                                 const struct site_devices *next, struct atl_arena *arena);
const char *site_device_volume(const struct site_device *device, struct atl_arena *arena);
/* Returns the unusedN with this volume, or NULL. */
const struct site_device *site_devices_find_unused(const struct site_devices *devices, const char *volume,
                                                   struct atl_arena *arena);

/* Returns a part of a property string, or NULL. */
char *site_property_get(const char *text, const char *key, struct atl_arena *arena);
/* Returns the string with another part. value NULL removes it. */
char *site_property_set(const char *text, const char *key, const char *value, struct atl_arena *arena);

struct site_mapping {
    const char *storages; /* as in pure/storage/storage_map.h; may be NULL, like the next */
    const char *bridges;
    /* For the way back: the devices as they were. A new device follows the pairs backwards. */
    const struct site_devices *originals;
};
/* Returns the storage or bridge of the device at the target. */
const char *site_mapping_apply(const struct site_mapping *mapping, const struct site_device *device,
                               struct atl_arena *arena);
/* Returns one pair SOURCE:TARGET for each storage or bridge, or "1" if there is none. */
char *site_mapping_pairs(const struct site_mapping *mapping, const struct site_devices *devices,
                         enum site_device_kind kind, struct atl_arena *arena);

/* A node that may get guests. The lists are borrowed. */
struct site_host {
    const char *node;
    int64_t free_memory;
    const Atoll__Storage__V1__ListOnNodeReply *storages;
    const Atoll__Network__V1__ListReply *bridges; /* NULL: networks do not matter */
};

struct site_hosts {
    struct site_host *items;
    size_t count;
    size_t capacity;
};

/* storage is an entry of site_host.storages, or NULL. content: "qemu" or "lxc" for their disks, or "backup".
 */
bool site_storage_accepts(const Atoll__Storage__V1__OnNodeRow *storage, const char *content);
/* Returns why the node cannot take these devices, or NULL. */
const char *site_host_find_obstacle(const struct site_host *host, const char *type,
                                    const struct site_devices *devices, const struct site_mapping *mapping,
                                    struct atl_arena *arena);
/* Puts the node with the most free memory first. */
void site_hosts_sort(struct site_hosts *hosts);

#endif
