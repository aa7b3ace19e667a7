/* Finds the next free guest id, and reads single `key: value` lines. */
#include "core/tree/options.h"

#include <string.h>

#include "core/tree/datacenter.h"
#include "pure/access/retired.h"

constexpr int NEXT_LOWER = 100;
constexpr int NEXT_UPPER = 1000000;

bool config_line_value(const char *text, const char *key, char *ret_value, size_t size)
{
    size_t length = strlen(key);
    for (const char *line = text; *line != '\0' && *line != '[';) {
        size_t end = strcspn(line, "\n");
        if (strncmp(line, key, length) == 0 && line[length] == ':') {
            const char *value = line + length + 1;
            value += strspn(value, " \t");
            size_t used = (size_t)(line + end - value);
            if (value > line + end)
                used = 0;
            while (used > 0 && (value[used - 1] == ' ' || value[used - 1] == '\t' || value[used - 1] == '\r'))
                used--;
            if (used >= size)
                used = size - 1;
            memcpy(ret_value, value, used);
            ret_value[used] = '\0';
            return true;
        }
        line += end;
        if (*line == '\n')
            line++;
    }
    return false;
}

enum atl_code config_next_id(const struct config_tree *tree, uint32_t requested_id, uint32_t *ret_vmid,
                             struct atl_error *err)
{
    if (requested_id != 0) {
        const struct config_file *holder = config_tree_guest(tree, requested_id);
        if (holder != NULL)
            return atl_fail(err, ATL_E_EXISTS, "vmid", ATL_CODED("id-used", "VM %u already exists"),
                            requested_id);
        *ret_vmid = requested_id;
        return ATL_OK;
    }
    return config_next_id_except(tree, &(const struct atl_list){0}, ret_vmid, err);
}

enum atl_code config_next_id_except(const struct config_tree *tree, const struct atl_list *taken,
                                    uint32_t *ret_vmid, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct config_file *file = config_tree_get(tree, "datacenter.cfg");
    const Atoll__Cluster__V1__NextIdOptions *range =
        file != NULL ? config_datacenter_read((const char *)file->bytes, file->size, &arena)->next_id : NULL;
    uint32_t lower = range != NULL && range->has_lower ? range->lower : NEXT_LOWER;
    uint32_t upper = range != NULL && range->has_upper ? range->upper : NEXT_UPPER;
    const uint32_t last = upper > CONFIG_VMID_MAX ? CONFIG_VMID_MAX : upper - 1;
    uint32_t found = config_tree_next_id(tree, lower, last);
    while (found != 0 && (config_tree_get(tree, atl_retired_path(found, &arena)) != NULL ||
                          atl_list_has(taken, atl_arena_format(&arena, "%" PRIu32, found))))
        found = config_tree_next_id(tree, found + 1, last);
    if (found == 0)
        return atl_fail(err, ATL_E_LIMIT, "vmid", "unable to get any free VMID in range [%u, %u]", lower,
                        upper);
    *ret_vmid = found;
    return ATL_OK;
}
