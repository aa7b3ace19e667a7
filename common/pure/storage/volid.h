/* Which guest owns a volume, and which guests name it. The rules are the same for VMs and containers. */
#ifndef ATL_PURE_VOLID_H
#define ATL_PURE_VOLID_H

#include "pure/base/base.h"

/*
 * The guest that owns the volume, or 0 for ISO images, templates, backups and text that is not a volume id.
 * The folder decides, as it does on the storage: guest 101 owns "local:101/vm-100-disk-0.raw". The file name
 * decides only if there is no folder ("lvm:vm-100-disk-0").
 */
uint32_t atl_volid_owner(const char *volid);

/* Is the volume a folder instead of an image or a device? */
bool atl_volid_is_folder(const char *volid);

/* Returns the size of the image for a folder without a quota. It leaves room for the tables and for growth.
 */
uint64_t atl_volid_image_bytes(uint64_t used_bytes);
/* The same for any folder. It is the quota, unless the files and the tables of ext4 need more. 0: no quota.
 */
uint64_t atl_volid_image_bytes_for(uint64_t quota_bytes, uint64_t used_bytes);

/* A full folder holds more than its quota. Returns the quota that a copy has while it is filled. 0: none. */
uint64_t atl_volid_filling_quota(uint64_t quota_bytes);
/* Returns the quota if the files are within it, and otherwise their size in whole MiB. 0: none. */
uint64_t atl_volid_fitted_quota(uint64_t quota_bytes, uint64_t used_bytes);

/* Is the name, without its storage, that of a LUN: "lun1" or "0.0.1.scsi-36001405abc"? It has no owner. */
bool atl_volid_is_lun_name(const char *name);
/* The same for a volume id. */
bool atl_volid_is_lun(const char *volid);

/* Do both ids mean one volume? A linked clone can be written with or without its base. */
bool atl_volid_same(const char *left, const char *right);

/*
 * Does the configuration file of a guest name the volume, or a linked clone of it? All sections count, and so
 * do keys that this version does not know. Comments and the description do not count.
 */
bool atl_volid_named(const char *text, size_t size, const char *volid);

#endif
