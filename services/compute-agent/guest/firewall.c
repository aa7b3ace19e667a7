/* Compares the switches of a guest's firewall with those of the cluster; see firewall.h. */
#include "guest/firewall.h"

#include <string.h>

#include "pure/config/firewall_path.h"
#include "pure/config/firewall_switches.h"
#include "pure/formats/stored_format.h"
#include "tree/txn.h"

static struct atl_fw_file *parse_rules(uint32_t vmid, const char *rules, struct atl_arena *arena)
{
    return atl_fw_file_read(atl_firewall_path(vmid, arena), rules, strlen(rules), arena);
}

/* A missing file has no bytes. */
static struct atl_file copy_cached(const struct compute_agent *compute, const char *path)
{
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, path);
    return file != NULL ? *file : (struct atl_file){0};
}

uint32_t compute_stored_format(const struct compute_agent *compute)
{
    const struct atl_file file = copy_cached(compute, ATL_STORED_FORMAT_FILE);
    return atl_stored_format_read(file.bytes, file.size);
}

char *compute_firewall_keep_on(const struct compute_agent *compute, uint32_t vmid, char *rules,
                               struct atl_arena *arena)
{
    const struct atl_file present = copy_cached(compute, atl_firewall_path(vmid, arena));
    if (rules == NULL || present.bytes == NULL)
        return rules;
    const char *kept =
        atl_fw_keep_on(parse_rules(vmid, rules, arena), parse_rules(vmid, present.bytes, arena), arena);
    return kept != NULL ? atl_arena_strdup(arena, kept) : rules;
}

static bool are_idle(uint32_t vmid, const char *rules, struct atl_file cluster, struct atl_file format)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_fw_file *own = parse_rules(vmid, rules, &arena);
    return atl_fw_is_on(own, "enable") &&
           !atl_fw_cluster_allows(
               atl_fw_file_read(ATL_FW_CLUSTER_PATH, cluster.bytes ?: "", cluster.size, &arena), own,
               atl_stored_format_read(format.bytes, format.size));
}

enum atl_code compute_firewall_is_idle(const struct compute_guest_task *guest, const char *rules,
                                       bool *ret_is_idle, struct atl_error *err)
{
    static const char *const paths[] = {ATL_FW_CLUSTER_PATH, ATL_STORED_FORMAT_FILE};
    struct atl_file files[ATL_COUNT(paths)] = {0};
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        const enum atl_code code = atl_store_get_wait(bus, paths[i], guest->arena, &files[i], err);
        if (code != ATL_OK && code != ATL_E_ABSENT)
            return code;
    }
    *ret_is_idle = are_idle(guest->vmid, rules, files[0], files[1]);
    return ATL_OK;
}

enum atl_code compute_firewall_refuse_arrival(struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the guest would lose its firewall, because the firewall of the target cluster is off; "
                    "turn it on there, or turn the guest's firewall off");
}

enum atl_code compute_firewall_check_arrival(const struct compute_agent *compute, uint32_t vmid,
                                             const char *rules, struct atl_error *err)
{
    if (!are_idle(vmid, rules, copy_cached(compute, ATL_FW_CLUSTER_PATH),
                  copy_cached(compute, ATL_STORED_FORMAT_FILE)))
        return ATL_OK;
    return compute_firewall_refuse_arrival(err);
}
