/* Reads the reports of LVM, apt and Ceph's programs about Ceph on this node. The functions change the text.
 */
#ifndef WORKER_CORE_CEPH_H
#define WORKER_CORE_CEPH_H

#include "atoll/ceph/v1/job.msg.h"
#include "atoll/ceph/v1/osd.msg.h"
#include "pure/base/arena.h"

#define WORKER_CEPH_VOLUME_COLUMNS "lv_name,vg_name,lv_path,lv_size,lv_uuid,lv_time,devices,lv_tags"

/* Adds the logical volumes that ceph-volume has tagged. `text` may be NULL. */
void worker_ceph_read_volumes(char *text, struct atl_arena *arena, Atoll__Ceph__V1__Report *report);
/* Reads "ceph version 16.2.15 (COMMIT) pacific (stable)". */
void worker_ceph_read_version(char *text, Atoll__Ceph__V1__Host *host);

#endif
