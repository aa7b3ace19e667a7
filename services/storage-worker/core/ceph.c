/* Reads the reports of LVM, apt and Ceph's programs about Ceph on this node. */
#include "core/ceph.h"

#include <stdlib.h>
#include <string.h>

#include "core/disks/reports.h"
#include "pure/base/number.h"
#include "pure/formats/lines.h"

static void read_tags(char *tags, Atoll__Ceph__V1__Volume *volume)
{
    uint64_t id = 0;
    for (char *value = NULL; (value = strsep(&tags, ",")) != NULL;) {
        const char *key = strsep(&value, "=");
        if (value == NULL)
            continue;
        if (strcmp(key, "ceph.osd_id") == 0 && atl_uint_from_text(value, &id) && id <= INT32_MAX)
            pb_ceph_volume_set_osdid(volume, (uint32_t)id);
        else if (strcmp(key, "ceph.type") == 0)
            volume->type = value;
        else if (strcmp(key, "ceph.cluster_fsid") == 0)
            volume->fsid = value;
        else if (strcmp(key, "ceph.osd_fsid") == 0)
            volume->osd_uuid = value;
        else if (strcmp(key, "ceph.encrypted") == 0)
            pb_ceph_volume_set_encrypted(volume, strcmp(value, "1") == 0);
    }
}

void worker_ceph_read_volumes(char *text, struct atl_arena *arena, Atoll__Ceph__V1__Report *report)
{
    enum { NAME, GROUP, PATH, SIZE, UUID, TIME, DEVICES, TAGS, CELLS };
    size_t capacity = 0;
    for (char *cells[CELLS]; worker_next_row(&text, cells, CELLS);) {
        auto volume = pb_ceph_volume_new(arena);
        read_tags(cells[TAGS], volume);
        if (!volume->has_osdid || volume->type == NULL || volume->fsid == NULL || volume->osd_uuid == NULL)
            continue;
        volume->lv_name = cells[NAME];
        volume->vg_name = cells[GROUP];
        volume->lv_path = cells[PATH];
        volume->lv_uuid = cells[UUID];
        volume->creation_time = cells[TIME];
        volume->device = strsep(&cells[DEVICES], "(");
        pb_ceph_volume_set_lv_size(volume, strtoull(cells[SIZE], NULL, 10));
        pb_ceph_report_add_volumes(report, arena, &capacity, volume);
    }
}

void worker_ceph_read_version(char *text, Atoll__Ceph__V1__Host *host)
{
    char *rest = strstr(text, "version ");
    if (rest == NULL)
        return;
    rest += strlen("version ");
    host->version = atl_text_item(&rest, "()");
    host->commit = atl_text_item(&rest, "()");
}
