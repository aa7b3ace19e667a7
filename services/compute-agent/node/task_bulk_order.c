/* Orders the guests of a bulk action on the whole cluster. The agent caches only the files of its own node.
 */
#include <string.h>

#include "atoll/node/v1/work.msg.h"
#include "core/ct/helper_spec.h"
#include "core/guest/guest.h"
#include "core/guest/startup.h"
#include "node/bulk.h"
#include "pure/codec/guest_file.h"
#include "tree/txn.h"

/* A guest that has just moved or was removed has no order; its action then reports the error. */
static enum atl_code read_startup(struct atl_bus *bus, const Atoll__Node__V1__AllItem *item,
                                  struct compute_startup *ret_startup, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char path[COMPUTE_GUEST_PATH_MAX];
    struct atl_file file = {0};
    compute_guest_path(compute_guest_kind_from_text(item->type), item->node, item->vmid, path);
    enum atl_code code = atl_store_get_wait(bus, path, &arena, &file, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    compute_startup_parse(atl_guest_file_value(file.bytes, file.size, "", "startup", &arena), item->vmid,
                          ret_startup);
    return ATL_OK;
}

static Atoll__Node__V1__AllItem *place_item(const Atoll__Node__V1__AllSpec *spec, uint32_t vmid,
                                            uint32_t group)
{
    Atoll__Node__V1__AllItem **item = spec->item;
    while ((*item)->vmid != vmid)
        item++;
    (*item)->group = group;
    return *item;
}

static void order_start(const Atoll__Node__V1__AllSpec *spec, const struct compute_startup *list,
                        Atoll__Node__V1__AllItem **sorted)
{
    uint32_t group = 0;
    for (size_t i = 0; i < spec->n_item; i++) {
        group += i > 0 && !compute_startup_together(list, i);
        sorted[i] = place_item(spec, list[i].vmid, group);
        pb_node_all_item_set_wait_s(sorted[i], list[i].up_s);
    }
}

static void order_stop(const Atoll__Node__V1__AllSpec *spec, const struct compute_startup *list,
                       Atoll__Node__V1__AllItem **sorted)
{
    size_t remaining = spec->n_item;
    for (uint32_t group = 0; remaining > 0; group++) {
        for (size_t size = compute_shutdown_group(list, remaining); size > 0; size--) {
            remaining--;
            *sorted = place_item(spec, list[remaining].vmid, group);
            pb_node_all_item_set_down_s(*sorted++, list[remaining].down_s);
        }
    }
}

enum atl_code compute_node_sort_items(struct atl_task *task, Atoll__Node__V1__AllSpec *spec,
                                      struct atl_arena *arena, struct atl_error *err)
{
    struct compute_startup *list = atl_arena_array(arena, struct compute_startup, spec->n_item + 1);
    Atoll__Node__V1__AllItem **sorted = atl_arena_array(arena, Atoll__Node__V1__AllItem *, spec->n_item + 1);
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(task, &bus, err));
    for (size_t i = 0; i < spec->n_item; i++)
        ATL_TRY(read_startup(bus, spec->item[i], &list[i], err));
    compute_startup_sort(list, spec->n_item);
    if (strcmp(spec->verb, "start") == 0)
        order_start(spec, list, sorted);
    else
        order_stop(spec, list, sorted);
    spec->item = sorted;
    return ATL_OK;
}
