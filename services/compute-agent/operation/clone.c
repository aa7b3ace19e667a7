/* Clones a VM or a container. */
#include "operation/clone.h"

#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/handover.h"

static char *storage_of(const struct compute_clone *clone, const struct compute_clone_volume *volume)
{
    if (clone->storage != NULL && !volume->stays)
        return clone->storage;
    return atl_arena_strndup(clone->guest->arena, volume->volid, strcspn(volume->volid, ":"));
}

enum atl_code compute_clone_check_shared(struct compute_clone *clone,
                                         const struct compute_clone_volume *volume, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    if (clone->target == NULL || strchr(volume->volid, ':') == NULL)
        return ATL_OK;
    const char *storage = storage_of(clone, volume);
    ATL_TRY(compute_guest_check_storage(clone->guest, storage, clone->target, &status, err));
    if (status->shared && status->reason == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "target",
                    ATL_CODED("clone-not-shared", "can't clone to node '%s': %s: storage '%s' is not shared "
                                                  "with node '%s'; clone on this node, then migrate"),
                    clone->target, volume->name, storage, clone->target);
}

static enum atl_code check_target(struct compute_clone *clone, const struct compute_clone_volume *volumes,
                                  struct atl_error *err)
{
    struct atl_error cause = {0};
    enum atl_code code = ATL_OK;
    for (const struct compute_clone_volume *volume = volumes; code == ATL_OK && volume->name != NULL;
         volume++)
        code = compute_clone_check_shared(clone, volume, &cause);
    if (code == ATL_E_STATE && clone->hooks->use_replica != NULL)
        return clone->hooks->use_replica(clone, &cause, err);
    return code == ATL_OK ? code : atl_fail_as(err, code, cause.field, cause.text, cause.coding);
}

static enum atl_code add_volume(struct compute_clone *clone, const struct compute_clone_volume *volume,
                                struct atl_error *err)
{
    auto request = pb_storage_copy_volume_request();
    request.volid = volume->volid;
    request.snapshot = clone->snapname;
    request.storage = storage_of(clone, volume);
    request.vmid = clone->guest->vmid;
    pb_storage_copy_volume_request_set_bwlimit_kib_s(&request, clone->limit_kib_s);
    return clone->hooks->add_volume(clone, volume, &request, err);
}

enum atl_code compute_clone_run(struct compute_clone *clone, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(clone->hooks->hold_source(clone, err));
    const struct compute_clone_volume *volumes = clone->hooks->volumes(clone);
    ATL_TRY(check_target(clone, volumes, err));
    if (clone->hooks->begin_copies != NULL)
        ATL_TRY(clone->hooks->begin_copies(clone, err));
    for (const struct compute_clone_volume *volume = volumes; volume->name != NULL; volume++)
        ATL_TRY(volume->stays ? ATL_OK : add_volume(clone, volume, err));
    ATL_TRY(clone->hooks->complete(clone, &text, err));
    enum atl_code code = compute_handover_clone(clone->guest, clone->target, &text, err);
    clone->may_exist = compute_guest_may_be_written(code);
    return code;
}
