/* One row for each storage type. tools/contract/tables.py exports them to the page, in this order. */
#include "pure/storage/storage_types.h"

#include "pure/base/array.h"
#include "pure/base/text.h"

#define FILES           "vztmpl,iso,backup,snippets,import"
#define DISKS           "images,rootdir"
#define IMAGE_FORMATS   "raw,qcow2,vmdk"
#define FILE_FORMATS    IMAGE_FORMATS ",subvol"

#define KEYS(...)       ((const char *const[]){__VA_ARGS__, NULL})
#define NO_KEYS         ((const char *const[]){NULL})
#define ANY_KEYS        "nodes", "disable", "content", "bwlimit", "shared"
#define BACKUP_KEYS     ANY_KEYS, "prune-backups", "max-protected-backups"
#define FOLDER_KEYS     BACKUP_KEYS, "path", "mkdir", "create-base-path", "create-subdirs"
#define FILE_KEYS       FOLDER_KEYS, "content-dirs"
#define IMAGE_KEYS      FILE_KEYS, "format", "preallocation"

#define USE_REPLICATION "nodes cannot share this file system; use replication"

static const struct atl_storage_type types[] = {
    {.name = "dir",
     .kind = ATL_STORAGE_FOLDER,
     .contents = FILES "," DISKS ",none",
     .default_contents = DISKS,
     .formats = FILE_FORMATS,
     .keys = KEYS(IMAGE_KEYS, "is_mountpoint", "snapshot-as-volume-chain"),
     .fixed = KEYS("path"),
     .keeps_images = true},
    {.name = "nfs",
     .kind = ATL_STORAGE_SHARE,
     .contents = FILES "," DISKS,
     .default_contents = "images",
     .formats = FILE_FORMATS,
     .keys = KEYS(IMAGE_KEYS, "server", "export", "options", "snapshot-as-volume-chain"),
     .fixed = KEYS("server", "export"),
     .is_shared = true},
    {.name = "cifs",
     .kind = ATL_STORAGE_SHARE,
     .credential = ATL_STORAGE_PASSWORD,
     .contents = FILES "," DISKS,
     .default_contents = "images",
     .formats = IMAGE_FORMATS,
     .keys = KEYS(IMAGE_KEYS, "server", "share", "subdir", "username", "password", "domain", "smbversion",
                  "options", "snapshot-as-volume-chain"),
     .fixed = KEYS("server", "share"),
     .is_shared = true},
    {.name = "glusterfs",
     .kind = ATL_STORAGE_SHARE,
     .contents = FILES ",images",
     .default_contents = "images",
     .formats = IMAGE_FORMATS,
     .keys = KEYS(IMAGE_KEYS, "server", "server2", "volume", "transport"),
     .fixed = KEYS("server", "volume"),
     .is_shared = true},
    {.name = "cephfs",
     .kind = ATL_STORAGE_SHARE,
     .credential = ATL_STORAGE_CEPH_SECRET,
     .contents = FILES,
     .default_contents = "backup",
     .keys = KEYS(FILE_KEYS, "monhost", "username", "keyring", "subdir", "fs-name", "fuse", "options"),
     .fixed = NO_KEYS,
     .is_shared = true,
     .is_ceph = true},
    {.name = "rbd",
     .kind = ATL_STORAGE_DEVICES,
     .credential = ATL_STORAGE_CEPH_KEYRING,
     .contents = DISKS,
     .default_contents = "images",
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "monhost", "pool", "data-pool", "namespace", "username", "keyring", "krbd"),
     .fixed = NO_KEYS,
     .is_shared = true,
     .is_ceph = true,
     .refuses_used_names = true,
     .reuses_driver = true},
    {.name = "iscsi",
     .kind = ATL_STORAGE_LUNS,
     .contents = "images,none",
     .default_contents = "images",
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "portal", "target"),
     .fixed = KEYS("portal", "target"),
     .is_shared = true},
    {.name = "iscsidirect",
     .kind = ATL_STORAGE_LUNS,
     .contents = "images",
     .default_contents = "images",
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "portal", "target"),
     .fixed = KEYS("portal", "target"),
     .is_shared = true},
    {.name = "lvmthin",
     .kind = ATL_STORAGE_DEVICES,
     .contents = DISKS,
     .default_contents = DISKS,
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "vgname", "thinpool"),
     .fixed = KEYS("vgname", "thinpool"),
     .why_unshared = "nodes cannot share a thin pool; use the type lvm",
     .keeps_images = true,
     .shares_blocks = true,
     .refuses_used_names = true,
     .reuses_driver = true},
    {.name = "lvm",
     .kind = ATL_STORAGE_GROUP,
     .contents = DISKS,
     .default_contents = DISKS,
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "vgname", "saferemove", "saferemove-stepsize", "saferemove_throughput",
                  "tagged_only", "base", "snapshot-as-volume-chain"),
     .fixed = KEYS("vgname")},
    {.name = "zfspool",
     .kind = ATL_STORAGE_DEVICES,
     .contents = DISKS,
     .default_contents = DISKS,
     .formats = "raw,subvol",
     .keys = KEYS(ANY_KEYS, "pool", "blocksize", "sparse", "mountpoint"),
     .fixed = KEYS("pool"),
     .stream = "zfs",
     .why_unshared = USE_REPLICATION,
     .has_datasets = true,
     .refuses_used_names = true,
     .reuses_driver = true},
    {.name = "zfs",
     .kind = ATL_STORAGE_DEVICES,
     .credential = ATL_STORAGE_SSH_KEY,
     .contents = "images",
     .default_contents = "images",
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "pool", "blocksize", "sparse", "portal", "target", "iscsiprovider", "lio_tpg",
                  "nowritecache", "zfs-base-path", "keyring"),
     .fixed = KEYS("pool", "portal", "target", "iscsiprovider"),
     .is_shared = true,
     .has_datasets = true,
     .reuses_driver = true},
    {.name = "btrfs",
     .kind = ATL_STORAGE_SUBVOLUMES,
     .contents = FILES "," DISKS ",none",
     .default_contents = DISKS,
     .formats = FILE_FORMATS,
     .keys = KEYS(FOLDER_KEYS, "format", "preallocation", "is_mountpoint", "nocow"),
     .fixed = KEYS("path"),
     .stream = "btrfs",
     .why_unshared = USE_REPLICATION,
     .reuses_driver = true},
    {.name = "pbs",
     .kind = ATL_STORAGE_BACKUP_SERVER,
     .contents = "backup,none",
     .default_contents = "backup",
     .keys = KEYS(BACKUP_KEYS, "server", "port", "datastore", "namespace", "username", "password",
                  "fingerprint", "encryption-key", "master-pubkey"),
     .fixed = KEYS("datastore"),
     .is_shared = true},
    {.name = "esxi",
     .kind = ATL_STORAGE_HYPERVISOR,
     .credential = ATL_STORAGE_PASSWORD,
     .contents = "import",
     .default_contents = "import",
     .keys =
         KEYS(ANY_KEYS, "server", "port", "username", "password", "fingerprint", "skip-cert-verification"),
     .fixed = NO_KEYS,
     .is_shared = true},
    {.name = "plugin",
     .kind = ATL_STORAGE_GROUP,
     .credential = ATL_STORAGE_PASSWORD,
     .contents = DISKS,
     .default_contents = DISKS,
     .formats = "raw",
     .keys = KEYS(ANY_KEYS, "program", "path", "server", "port", "pool", "username", "password", "options",
                  "snapshot-as-volume-chain"),
     .fixed = KEYS("program"),
     .is_plugin = true},
};

const struct atl_storage_type *atl_storage_type_find(const char *name)
{
    return ATL_FIND(types, ATL_COUNT(types), name, name);
}

const struct atl_storage_type *atl_storage_type_of(const char *name)
{
    static const struct atl_storage_type unknown = {.name = ""};
    return atl_storage_type_find(name) ?: &unknown;
}

const struct atl_storage_type *atl_storage_type_of_stream(const char *stream)
{
    for (size_t i = 0; i < ATL_COUNT(types); i++)
        if (types[i].stream != NULL && atl_text_is(types[i].stream, stream))
            return &types[i];
    return NULL;
}

bool atl_storage_kind_has_devices(enum atl_storage_kind kind)
{
    return kind == ATL_STORAGE_DEVICES || kind == ATL_STORAGE_GROUP || kind == ATL_STORAGE_LUNS;
}
