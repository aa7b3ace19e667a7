/* The storage types and their abilities. Code outside the drivers asks this table, and never compares a name.
 */
#ifndef ATL_PURE_STORAGE_TYPES_H
#define ATL_PURE_STORAGE_TYPES_H

#include "pure/base/base.h"

/* Selects the driver of storage-agent. */
enum atl_storage_kind {
    ATL_STORAGE_UNKNOWN,
    ATL_STORAGE_FOLDER,     /* files, which the agent reaches by itself */
    ATL_STORAGE_SHARE,      /* files, after storage-worker has mounted them */
    ATL_STORAGE_SUBVOLUMES, /* files, but storage-worker manages the raw volumes and the folders */
    ATL_STORAGE_DEVICES,    /* devices or datasets, which storage-worker manages */
    ATL_STORAGE_GROUP,      /* devices that can hold qcow2 chains, and that nodes can share under a lock */
    ATL_STORAGE_LUNS,       /* devices that only their server creates */
    ATL_STORAGE_BACKUP_SERVER,
    ATL_STORAGE_HYPERVISOR, /* the disks of another hypervisor, to import */
};

/* The secret that storage-worker gets with each request. */
enum atl_storage_credential {
    ATL_STORAGE_NO_CREDENTIAL,
    ATL_STORAGE_PASSWORD,
    ATL_STORAGE_CEPH_KEYRING,
    ATL_STORAGE_CEPH_SECRET,
    ATL_STORAGE_SSH_KEY, /* one for all storages of a portal */
};

struct atl_storage_type {
    const char *name;
    enum atl_storage_kind kind;
    enum atl_storage_credential credential;
    const char *contents; /* this and the next two are lists with commas */
    const char *default_contents;
    const char *formats;      /* that may be allocated; NULL: none */
    const char *const *keys;  /* the accepted settings, NULL-terminated */
    const char *const *fixed; /* the settings that are required at creation and cannot change */
    const char *stream;       /* the format in which it sends raw volumes and folders with their snapshots */
    const char *why_unshared; /* why the setting `shared` is refused */
    bool is_shared;           /* all nodes see the same data on every storage of this type */
    bool is_ceph;             /* without `monhost`, it uses the cluster's own Ceph */
    bool is_plugin;           /* a program of the administrator, so paths and names are not trusted */
    bool has_datasets; /* `pool` names a ZFS dataset; volumes reserve their space unless `sparse` is set */
    bool refuses_used_names; /* a creation fails for every name that the list would show */
    bool reuses_driver;      /* one process of the driver serves many requests */
    bool keeps_images;       /* it keeps ext4 images with unpacked templates */
    bool shares_blocks;      /* a raw volume can be a snapshot of another one, without depending on it */
};

/* A storage keeps this many unpacked templates, for this time. */
constexpr int ATL_KEPT_TEMPLATES_MAX = 8;
constexpr int ATL_KEPT_TEMPLATE_LIFE_S = 7 * 24 * 3600;
/* Kept images leave a fuller storage, before it warns and before the entries of the bin. */
constexpr int ATL_KEPT_IMAGES_USED_PERCENT = 75;

/* Returns NULL for an unknown name. */
const struct atl_storage_type *atl_storage_type_find(const char *name);
/* Never NULL: an unknown type has the kind ATL_STORAGE_UNKNOWN and no abilities. */
const struct atl_storage_type *atl_storage_type_of(const char *name);
/* Returns the type that sends this stream, or NULL. */
const struct atl_storage_type *atl_storage_type_of_stream(const char *stream);

/* True if the volumes are devices or datasets, and not files in a folder. */
bool atl_storage_kind_has_devices(enum atl_storage_kind kind);

#endif
