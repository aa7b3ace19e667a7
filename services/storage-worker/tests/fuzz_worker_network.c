/* What iSCSI targets and Ceph clusters send: no crash, and an accepted text is never an option or a path. */
#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "core/iscsi.h"
#include "core/rbd.h"
#include "core/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    auto reply = pb_storage_worker_reply();
    worker_targets_read(atl_arena_strdup(&arena, text), &arena, &reply);
    for (size_t i = 0; i < reply.n_findings; i++)
        atl_assert(reply.findings[i]->detail[0] != '-' && strchr(reply.findings[i]->name, '/') == NULL);
    (void)worker_initiator_find(atl_arena_strdup(&arena, text));
    const char *id = worker_lun_id(text, &arena);
    atl_assert(id == NULL || worker_name_ok(id));
    uint16_t luns[WORKER_LUNS_MAX];
    atl_assert(worker_luns_read(data, size, luns) <= size / 8 &&
               worker_capacity_read(data, size) <= INT64_MAX);
    (void)worker_serial_is(data, size, "abc");
    struct worker_rbd_header header = {0};
    for (size_t i = 0; i < WORKER_RBD_HEADER_KEYS; i++)
        (void)worker_rbd_header_read(&header, worker_rbd_header_keys[i], data, size, &arena);
    struct worker_monitors monitors;
    if (worker_monitors_read(text, &arena, &monitors))
        atl_assert(strchr(monitors.addresses, ' ') == NULL);
    (void)worker_rbd_text_read(data, size, &arena);
    (void)worker_rbd_snapshot_read(data, size, &arena);
    (void)worker_rbd_is_full(text, "rbd");
    (void)worker_ceph_host(text, &arena);
    return 0;
}
