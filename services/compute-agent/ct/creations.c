/* Relates the reservations of containers to their tasks; see creations.h. */
#include "ct/creations.h"

#include "atoll/lxc/v1/helper.atl.h"
#include "guest/guest.h"

uint32_t compute_ct_reserved_id(const struct compute_agent *compute, const struct atl_task_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (!compute_task_is_of(info, "vzrestore,vzclone"))
        return 0;
    const Atoll__Lxc__V1__TaskSpec *spec =
        (const void *)compute_task_spec(compute, info->upid, &atl_msg_lxc_v1_TaskSpec, &arena);
    return spec != NULL && spec->reserved != NULL ? spec->vmid : 0;
}

/* Replaces *newest by a newer task of this type. An empty UPID stands for no task. */
static void find_newer(const struct compute_agent *compute, const char *type, uint32_t vmid,
                       struct atl_task_info *newest)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_upid_filter filter = {.type = type, .since = newest->parts.start};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(compute->reader, &filter, &arena, &infos, &count, &total);
    for (size_t i = 0; i < count; i++)
        if ((newest->upid[0] == '\0' || compute_task_is_newer(&infos[i], newest)) &&
            compute_ct_reserved_id(compute, &infos[i]) == vmid)
            *newest = infos[i];
}

bool compute_ct_find_creation(const struct compute_agent *compute, uint32_t vmid,
                              struct atl_task_info *ret_info)
{
    *ret_info = (struct atl_task_info){0};
    (void)compute_task_newest(compute, compute_ct_kind.create_task, vmid, ret_info);
    find_newer(compute, "vzrestore", vmid, ret_info);
    find_newer(compute, "vzclone", vmid, ret_info);
    return ret_info->upid[0] != '\0';
}
