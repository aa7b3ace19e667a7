/* Requests, keyrings and the output of programs: no crash, and an accepted name is never an option or a path.
 */
#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "core/findings.h"
#include "core/keyring.h"
#include "core/lvs.h"
#include "core/mounts.h"
#include "core/request.h"
#include "core/subvolume.h"
#include "core/zfs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    Atoll__Storage__V1__WorkerRequest *request = NULL;
    if (worker_request_read(text, strlen(text), &arena, &request, NULL) == ATL_OK && request->volume != NULL)
        atl_assert(request->volume[0] != '-' && strchr(request->volume, '/') == NULL);
    (void)worker_keyring_find(text, "admin", &arena);
    (void)worker_mounts_find(text, "/mnt/pve/nas", &arena);
    for (enum worker_listing listing = WORKER_NAMES; listing <= WORKER_SHARES; listing++)
        worker_findings_read(listing, atl_arena_strdup(&arena, text), &arena,
                             pb_storage_worker_reply_new(&arena));
    const struct worker_lvs lvs = worker_lvs_read(atl_arena_strdup(&arena, text), &arena);
    (void)worker_lvs_has_filter(text);
    if (lvs.count > 0)
        atl_assert(worker_lvs_judge(&lvs, lvs.items, &arena)->used_bytes <= lvs.items->size_bytes);
    const struct worker_datasets datasets = worker_zfs_read(atl_arena_strdup(&arena, text), &arena);
    if (datasets.count > 0)
        (void)worker_zfs_judge(&datasets, datasets.items, text, &arena);
    struct worker_lio_lun lun;
    if (worker_lio_find(text, "/a", &arena, &lun))
        atl_assert(strpbrk(lun.backstore, " \n/") == NULL);
    (void)worker_subvolume_of(text, &arena);
    return 0;
}
