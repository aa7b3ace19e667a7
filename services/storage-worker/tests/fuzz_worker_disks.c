/* The labels and the firmware of a disk can put any text into these reports. */
#include <string.h>

#include "core/ceph.h"
#include "core/disks/inventory.h"
#include "core/disks/layout.h"
#include "core/disks/reports.h"
#include "pure/storage/smart.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const struct worker_disk_facts facts = {
        .lsblk = text, .groups = worker_groups_read(atl_arena_strdup(&arena, text), &arena)};
    auto report = pb_disk_report();
    Atoll__Disk__V1__DiskList disks;
    if (worker_disks_read(&facts, &arena, &disks, NULL) == ATL_OK)
        for (size_t i = 0; i < disks.n_entry; i++)
            atl_assert(disks.entry[i]->devpath != NULL &&
                       (disks.entry[i]->used != NULL || disks.entry[i]->n_users == 0));
    atl_assert(atl_smart_read(text, &arena)->wearout <= 100);
    worker_thin_pools_read(atl_arena_strdup(&arena, text), &arena, &report);
    worker_pools_read(atl_arena_strdup(&arena, text), &arena, &report);
    worker_ceph_read_volumes(atl_arena_strdup(&arena, text), &arena, pb_ceph_report_new(&arena));
    worker_ceph_read_version(atl_arena_strdup(&arena, text), pb_ceph_host_new(&arena));
    char *rest = atl_arena_strdup(&arena, text);
    for (const Atoll__Disk__V1__PoolStatus *pool = NULL;
         (pool = worker_pool_status_read(&rest, &arena)) != NULL;)
        for (size_t i = 0; i < pool->n_members; i++)
            atl_assert(pool->members[i]->leaf || i + 1 < pool->n_members);
    const Atoll__Disk__V1__Folder *folder = worker_mount_unit_read(data, size, &arena);
    atl_assert(folder == NULL || strchr(folder->name, '/') == NULL);
    return 0;
}
