/* Finds the disks of Ceph's OSDs. */
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/ceph.h"
#include "disks/disks.h"
#include "drivers/lvm.h"
#include "io/fs.h"

#define OSD_FOLDERS "/var/lib/ceph/osd/ceph-"
constexpr int CONF_MAX_BYTES = 1 << 20;

enum atl_code worker_disks_ceph_volumes(struct worker_disks *disks, Atoll__Ceph__V1__Report *ret_report,
                                        struct atl_error *err)
{
    static const char *const words[] = {"lvs",
                                        "--noheadings",
                                        "--separator=|",
                                        "--units=b",
                                        "--nosuffix",
                                        "--options",
                                        WORKER_CEPH_VOLUME_COLUMNS,
                                        NULL};
    char *text = NULL;
    const enum atl_code code =
        access("/sbin/lvm", X_OK) == 0 ? worker_lvm_run_on(disks->call, NULL, words, &text, err) : ATL_OK;
    worker_ceph_read_volumes(text, disks->arena, ret_report);
    return code;
}

static void mark(struct worker_disks *disks, const char *path, int64_t id, bool has_data)
{
    const Atoll__Disk__V1__Disk *device = worker_disks_at(disks, path);
    for (size_t i = 0; i < disks->all.n_entry; i++) {
        Atoll__Disk__V1__Disk *disk = disks->all.entry[i];
        if (!worker_disk_covers(disk, device))
            continue;
        char *user = atl_arena_format(disks->arena, "osd.%" PRId64 " of Ceph uses it", id);
        pb_disk_disk_add_users(disk, disks->arena, NULL, user);
        disk->users[disk->n_users - 1] = disk->users[0]; /* lists and errors show the first user */
        disk->users[0] = user;
        pb_disk_disk_set_used(disk, disk->used ?: "ceph_bluestore");
        if (!has_data)
            continue;
        disk->osdid = id;
        pb_disk_disk_add_osdid_list(disk, disks->arena, NULL, id);
    }
}

/* Only these links name an OSD without ceph-volume, and a DB or WAL on a partition. */
static void mark_linked_devices(struct worker_disks *disks)
{
    glob_t found = {0};
    (void)glob(OSD_FOLDERS "[0-9]*/block{,.db,.wal}", GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        ATL_FREE_AT_EXIT char *device = realpath(found.gl_pathv[i], NULL);
        if (device != NULL)
            mark(disks, device, strtol(found.gl_pathv[i] + strlen(OSD_FOLDERS), NULL, 10),
                 strchr(found.gl_pathv[i], '.') == NULL);
    }
    globfree(&found);
}

/* The OSDs of a former cluster may be wiped. */
enum atl_code worker_disks_mark_osds(struct worker_disks *disks, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf conf = {0};
    auto report = pb_ceph_report();
    if (atl_fs_read("/etc/ceph/ceph.conf", CONF_MAX_BYTES, NULL, &conf, NULL) != ATL_OK)
        return ATL_OK;
    mark_linked_devices(disks);
    const enum atl_code code =
        disks->groups->n_children > 0 ? worker_disks_ceph_volumes(disks, &report, err) : ATL_OK;
    for (size_t i = 0; i < report.n_volumes; i++) {
        const Atoll__Ceph__V1__Volume *volume = report.volumes[i];
        if (strstr(conf.data, volume->fsid) != NULL)
            mark(disks, volume->device, volume->osdid, strcmp(volume->type, "block") == 0);
    }
    return code;
}
