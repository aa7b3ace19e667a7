/* The table of features and their packages; see features.h. */
#include "tool/features.h"

#include <unistd.h>

#include "io/search_path.h"
#include "pure/base/text.h"
#include "tool/disk.h"

#define QEMU_MODULES "/usr/lib/x86_64-linux-gnu/qemu/"

static const struct feature {
    const char *storage_type; /* may be NULL */
    struct feature_need {
        const char *package;
        const char *file; /* a path, or the name of a program */
    } needs[ATL_FEATURE_PACKAGES_MAX];
} features[ATL_FEATURES] = {
    [ATL_FEATURE_NFS] = {"nfs", {{"nfs-common", "mount.nfs"}}},
    [ATL_FEATURE_CIFS] = {"cifs", {{"cifs-utils", "mount.cifs"}}},
    [ATL_FEATURE_GLUSTERFS] = {"glusterfs", {{"glusterfs-client", "mount.glusterfs"}}},
    [ATL_FEATURE_CEPHFS] = {"cephfs", {{"ceph-common", "mount.ceph"}}},
    [ATL_FEATURE_CEPH_FUSE] = {NULL, {{"ceph-fuse", "ceph-fuse"}}},
    [ATL_FEATURE_RBD] = {"rbd", {{"qemu-block-extra", QEMU_MODULES "block-rbd.so"}}},
    [ATL_FEATURE_ISCSI] = {"iscsi", {{"open-iscsi", "iscsiadm"}}},
    [ATL_FEATURE_QEMU_ISCSI] = {"iscsidirect", {{"qemu-block-extra", QEMU_MODULES "block-iscsi.so"}}},
    [ATL_FEATURE_MULTIPATH] = {NULL, {{"multipath-tools", "multipath"}}},
    [ATL_FEATURE_LVM] = {"lvm", {{"lvm2", "lvm"}}},
    [ATL_FEATURE_LVM_THIN] = {"lvmthin", {{"lvm2", "lvm"}, {"thin-provisioning-tools", "thin_check"}}},
    [ATL_FEATURE_ZFS] = {"zfspool", {{ATL_ZFS_PACKAGE, "zfs"}}},
    [ATL_FEATURE_ZFS_OVER_ISCSI] = {"zfs",
                                    {{"openssh-client", "ssh"},
                                     {"qemu-block-extra", QEMU_MODULES "block-iscsi.so"}}},
    [ATL_FEATURE_BTRFS] = {"btrfs", {{"btrfs-progs", "btrfs"}}},
    [ATL_FEATURE_OPEN_VSWITCH] = {NULL, {{"openvswitch-switch", "ovs-vsctl"}}},
    [ATL_FEATURE_FRR] = {NULL,
                         {{"frr", "/usr/lib/frr/frrinit.sh"},
                          {"frr-pythontools", "/usr/lib/frr/frr-reload.py"}}},
    [ATL_FEATURE_UEFI] = {NULL, {{"ovmf", "/usr/share/OVMF/OVMF_CODE_4M.fd"}}},
    [ATL_FEATURE_TPM] = {NULL, {{"swtpm", "/usr/bin/swtpm"}, {"swtpm-tools", "/usr/bin/swtpm_setup"}}},
    [ATL_FEATURE_ARM] = {NULL,
                         {{"qemu-system-arm", "/usr/bin/qemu-system-aarch64"},
                          {"qemu-efi-aarch64", "/usr/share/AAVMF/AAVMF_CODE.fd"}}},
};

enum atl_feature atl_feature_of_storage(const char *type, const Atoll__Storage__V1__Config *settings)
{
    enum atl_feature found = ATL_FEATURE_NONE;
    for (enum atl_feature each = 0; each < ATL_FEATURES; each++)
        if (features[each].storage_type != NULL && atl_text_is(type, features[each].storage_type))
            found = each;
    if (found == ATL_FEATURE_CEPHFS && settings != NULL && settings->fuse)
        return ATL_FEATURE_CEPH_FUSE;
    /* With krbd, the kernel opens the images, and not QEMU. */
    return found == ATL_FEATURE_RBD && settings != NULL && settings->krbd ? ATL_FEATURE_NONE : found;
}

size_t atl_feature_find_missing(enum atl_feature feature, const char *ret_packages[ATL_FEATURE_PACKAGES_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < ATL_FEATURE_PACKAGES_MAX && features[feature].needs[i].package != NULL; i++) {
        const struct feature_need *need = &features[feature].needs[i];
        if (need->file[0] == '/' ? access(need->file, F_OK) != 0 : !atl_search_path_has(need->file))
            ret_packages[count++] = need->package;
    }
    return count;
}
