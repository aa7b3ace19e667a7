/* The tables of the messages of other programs. */
#include "pure/base/foreign.h"

#include <string.h>

enum match { CONTAINS, CONTAINS_IN_ANY_CASE, EQUALS };

/* A row without words ends a table. */
struct message {
    const char *words;
    enum atl_foreign_cause cause;
    enum match match;
    enum atl_code code; /* of a failure with this message; the first row with a code counts */
};

static const struct message apt[] = {
    {"Could not get lock", .cause = ATL_APT_IS_LOCKED},
    {"Unable to lock directory", .cause = ATL_APT_IS_LOCKED},
    {0},
};

static const struct message etcd[] = {
    {"database space exceeded", .cause = ATL_ETCD_IS_FULL},
    {"etcdserver: no leader", .cause = ATL_ETCD_HAS_NO_LEADER, .match = EQUALS},
    {"too many learner", .cause = ATL_ETCD_HAS_LEARNER},
    {"unhealthy cluster", .cause = ATL_ETCD_IS_UNHEALTHY},
    {"member not found", .cause = ATL_ETCD_LACKS_MEMBER},
    {0},
};

/* ifup and ifdown also pass on the messages of the programs that they run. */
static const struct message ifupdown[] = {
    {"error", .cause = ATL_IFUPDOWN_HAS_FAILED, .match = CONTAINS_IN_ANY_CASE},
    {"failed", .cause = ATL_IFUPDOWN_HAS_FAILED, .match = CONTAINS_IN_ANY_CASE},
    {"cannot", .cause = ATL_IFUPDOWN_HAS_FAILED, .match = CONTAINS_IN_ANY_CASE},
    {"ovs-vsctl:", .cause = ATL_IFUPDOWN_HAS_FAILED, .match = CONTAINS_IN_ANY_CASE},
    {"RTNETLINK", .cause = ATL_IFUPDOWN_HAS_FAILED, .match = CONTAINS_IN_ANY_CASE},
    {0},
};

static const struct message libarchive[] = {
    {"convert", .cause = ATL_LIBARCHIVE_NAME_IS_UNCONVERTED},
    {0},
};

static const struct message libc[] = {
    {"No space left on device", .cause = ATL_LIBC_DISK_IS_FULL},
    {0},
};

static const struct message libvirt[] = {
    {"not ready", .cause = ATL_LIBVIRT_JOB_IS_NOT_READY},
    {"with uuid", .cause = ATL_LIBVIRT_UUID_IS_TAKEN},
    {0},
};

static const struct message lvm[] = {
    {"insufficient", .cause = ATL_LVM_IS_FULL, .match = CONTAINS_IN_ANY_CASE, .code = ATL_E_LIMIT},
    {"already exists", .cause = ATL_LVM_NAME_IS_TAKEN, .code = ATL_E_EXISTS},
    {"in use", .cause = ATL_LVM_IS_IN_USE, .code = ATL_E_CONFLICT},
    {0},
};

static const struct message mount[] = {
    {"not supported", .cause = ATL_MOUNT_LACKS_KERNEL_DRIVER},
    {0},
};

/* The API of a Proxmox VE host that the importer reads. */
static const struct message pve[] = {
    {"no content", .cause = ATL_PVE_LOG_IS_EMPTY, .match = EQUALS},
    {0},
};

static const struct message qemu[] = {
    {"already running", .cause = ATL_QEMU_NBD_SERVER_RUNS},
    {"does not exist", .cause = ATL_QEMU_LACKS_SNAPSHOT},
    {"invalid parameter", .cause = ATL_QEMU_LACKS_KEY},
    {"warning: ", .cause = ATL_QEMU_WARNS},
    {0},
};

static const struct message qemu_img[] = {
    {"snapshot not found", .cause = ATL_QEMU_IMG_LACKS_SNAPSHOT},
    {"not found", .cause = ATL_QEMU_IMG_LACKS_BITMAP},
    {0},
};

/* zfs and zpool */
static const struct message zfs[] = {
    {"out of space", .cause = ATL_ZFS_IS_FULL, .code = ATL_E_LIMIT},
    {"greater than available space", .cause = ATL_ZFS_IS_FULL, .code = ATL_E_LIMIT},
    {"quota exceeded", .cause = ATL_ZFS_IS_FULL, .code = ATL_E_LIMIT},
    {"already exists", .cause = ATL_ZFS_NAME_IS_TAKEN, .code = ATL_E_EXISTS},
    {"dataset does not exist", .cause = ATL_ZFS_LACKS_DATASET, .code = ATL_E_ABSENT},
    {"busy", .cause = ATL_ZFS_IS_BUSY, .code = ATL_E_CONFLICT},
    {"dependent clones", .cause = ATL_ZFS_HAS_CLONES, .code = ATL_E_CONFLICT},
    {"no such pool", .cause = ATL_ZFS_LACKS_POOL},
    {"devices is currently unavailable", .cause = ATL_ZFS_LACKS_DEVICE},
    {"cannot label '", .cause = ATL_ZFS_LACKS_DEVICE},
    {"cannot receive refquota", .cause = ATL_ZFS_DATA_EXCEEDS_QUOTA},
    {"No known data errors", .cause = ATL_ZFS_DATA_IS_INTACT},
    {0},
};

static bool matches(const struct message *message, const char *text)
{
    if (message->match == EQUALS)
        return strcmp(text, message->words) == 0;
    if (message->match == CONTAINS_IN_ANY_CASE)
        return strcasestr(text, message->words) != NULL;
    return strstr(text, message->words) != NULL;
}

bool atl_foreign_says(const char *text, enum atl_foreign_cause cause)
{
    static const struct message *const tables[] = {apt, etcd,  ifupdown, libarchive, libc,     libvirt,
                                                   lvm, mount, pve,      qemu,       qemu_img, zfs};
    bool has_row = false;
    for (size_t i = 0; i < ATL_COUNT(tables); i++) {
        for (const struct message *message = tables[i]; message->words != NULL; message++) {
            has_row = has_row || message->cause == cause;
            if (message->cause == cause && matches(message, text))
                return true;
        }
    }
    atl_assert(has_row);
    return false;
}

static enum atl_code find_code(const struct message *table, const char *text)
{
    for (const struct message *message = table; message->words != NULL; message++)
        if (message->code != ATL_OK && matches(message, text))
            return message->code;
    return ATL_E_IO;
}

enum atl_code atl_foreign_lvm_code(const char *text)
{
    return find_code(lvm, text);
}

enum atl_code atl_foreign_zfs_code(const char *text)
{
    return find_code(zfs, text);
}
