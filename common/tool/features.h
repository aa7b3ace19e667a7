/* The features that need optional Debian packages, and whether this machine has them. */
#ifndef ATL_TOOL_FEATURES_H
#define ATL_TOOL_FEATURES_H

#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/base/base.h"

enum atl_feature {
    ATL_FEATURE_NONE,
    ATL_FEATURE_NFS,
    ATL_FEATURE_CIFS,
    ATL_FEATURE_GLUSTERFS,
    ATL_FEATURE_CEPHFS,
    ATL_FEATURE_CEPH_FUSE,
    ATL_FEATURE_RBD,
    ATL_FEATURE_ISCSI,
    ATL_FEATURE_QEMU_ISCSI,
    ATL_FEATURE_MULTIPATH,
    ATL_FEATURE_LVM,
    ATL_FEATURE_LVM_THIN,
    ATL_FEATURE_ZFS,
    ATL_FEATURE_ZFS_OVER_ISCSI,
    ATL_FEATURE_BTRFS,
    ATL_FEATURE_OPEN_VSWITCH,
    ATL_FEATURE_FRR,
    ATL_FEATURE_UEFI,
    ATL_FEATURE_TPM,
    ATL_FEATURE_ARM,
    ATL_FEATURES,
};

/* This package has the program that a fence device names. */
#define ATL_FENCE_PACKAGE "fence-agents"

constexpr int ATL_FEATURE_PACKAGES_MAX = 2;

/* settings may be NULL. */
enum atl_feature atl_feature_of_storage(const char *type, const Atoll__Storage__V1__Config *settings);
/*
 * Returns the number of packages that the feature needs and this machine lacks. It looks for their files, so
 * a program from another source counts too.
 */
size_t atl_feature_find_missing(enum atl_feature feature, const char *ret_packages[ATL_FEATURE_PACKAGES_MAX]);

#endif
