/* The warnings about a suspended firewall, and about the exemptions that an upgrade or import has written. */
#include <string.h>

#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/firewall.atl.h"
#include "core/check_table.h"
#include "health/checks.h"
#include "pure/base/array.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/exemptions.h"
#include "pure/config/firewall_switches.h"
#include "pure/formats/stored_format.h"

struct firewall_files {
    const struct atl_fw_file **items; /* of the guests and vnets */
    size_t count;
    size_t capacity;
    const struct atl_fw_file *cluster;
};

static enum atl_code read_firewall_files(struct atl_oneshot *call, struct firewall_files *ret_files,
                                         struct atl_error *err)
{
    static const char *const folders[] = {"firewall/", "sdn/firewall/"};
    struct firewall_files all = {.cluster = atl_fw_file_read(ATL_FW_CLUSTER_PATH, "", 0, call->arena)};
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        struct atl_file *files = NULL;
        size_t count = 0;
        ATL_TRY(atl_oneshot_list(call, folders[i], &files, &count, err));
        for (size_t k = 0; k < count; k++) {
            if (atl_fw_scope_of(files[k].path) == ATL_FW_SCOPES)
                continue;
            const struct atl_fw_file *file =
                atl_fw_file_read(files[k].path, files[k].bytes, files[k].size, call->arena);
            if (file->scope == ATL_FW_CLUSTER)
                all.cluster = file;
            else
                ATL_APPEND(call->arena, all.items, all.count, &all.capacity, file);
        }
    }
    *ret_files = all;
    return ATL_OK;
}

enum atl_code node_check_firewall(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    auto request = pb_firewall_node_request();
    struct firewall_files files = {0};
    const void *output = NULL;
    pb_firewall_node_request_set_node(&request, call->node);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_firewall_v1_Firewall_GetStatusNode, &request.base, &output, err));
    const Atoll__Firewall__V1__Status *status = output;
    if (!status->suspended)
        return ATL_OK;

    ATL_TRY(read_firewall_files(call, &files, err));
    bool is_needed = status->cluster_enabled;
    for (size_t i = 0; i < files.count; i++)
        is_needed |= atl_fw_filters(files.cluster, files.items[i], ATL_STORED_FORMAT);
    if (is_needed)
        node_add_finding(&checks->own, &(struct node_finding){.check = &node_firewall_suspended});
    return ATL_OK;
}

static void add_exemption(struct node_checks *checks, const struct node_check *check, const char *subject,
                          const struct atl_list *names)
{
    if (names->count > 0)
        node_add_finding(&checks->cluster,
                         &(struct node_finding){.check = check,
                                                .subject = subject,
                                                .words = {node_name_some(names, checks->cluster.arena)}});
}

/* An administrator confirms a line by removing its comment. The lines of deleted guests have no effect. */
static enum atl_code check_exemption_lines(struct atl_oneshot *call, struct node_checks *checks,
                                           struct atl_error *err)
{
    struct atl_file record;
    struct atl_file *files = NULL;
    size_t count = 0;
    struct atl_list ids = {0};
    ATL_TRY(atl_oneshot_read(call, ATL_EXEMPTIONS_FILE, &record, err));
    const struct atl_list unconfirmed =
        atl_exemptions_read_unconfirmed(record.size > 0 ? record.bytes : "", call->arena);
    if (unconfirmed.count > 0)
        ATL_TRY(atl_oneshot_list(call, "nodes/", &files, &count, err));
    for (size_t i = 0; i < count; i++) {
        const char *name = strrchr(files[i].path, '/') + 1;
        const char *identity = atl_guest_identity_read(files[i].bytes, files[i].size, 0, call->arena);
        if (atl_exemptions_have(&unconfirmed, ATL_EXEMPT_VLANS, identity) ||
            atl_exemptions_have(&unconfirmed, ATL_EXEMPT_MACS, identity))
            atl_list_add(&ids, atl_arena_strndup(call->arena, name, strcspn(name, ".")), call->arena);
    }
    add_exemption(checks, &node_exempt_guests, "guests", &ids);

    struct atl_list zones = {0};
    for (size_t i = 0; i < unconfirmed.count; i++) {
        const char *zone = atl_text_after(unconfirmed.items[i], ATL_EXEMPT_SENDERS " ");
        if (zone != NULL)
            atl_list_add(&zones, zone, call->arena);
    }
    add_exemption(checks, &node_exempt_senders, "senders", &zones);
    return ATL_OK;
}

enum atl_code node_check_exemptions(struct atl_oneshot *call, struct node_checks *checks,
                                    struct atl_error *err)
{
    static const char *const routed[] = {ATL_FW_IMPORTED_ZONES, ATL_FW_UPGRADED_ZONES};
    struct firewall_files files = {0};
    struct atl_list owners = {0};
    struct atl_list sets = {0};
    if (!checks->leads && !checks->is_thorough)
        return ATL_OK;
    ATL_TRY(read_firewall_files(call, &files, err));
    for (size_t i = 0; i < files.count; i++) {
        const char *name = strrchr(files.items[i]->path, '/') + 1;
        if (atl_fw_is_on(files.items[i], "enable") && atl_fw_is_on(files.items[i], ATL_FW_NEEDS_SWITCHES))
            atl_list_add(&owners, atl_arena_strndup(call->arena, name, strcspn(name, ".")), call->arena);
    }
    add_exemption(checks, &node_exempt_switches, "switches", &owners);
    for (size_t i = 0; i < ATL_COUNT(routed); i++)
        if (atl_fw_section_find(files.cluster, ATL_FW_SET, routed[i]) != NULL)
            atl_list_add(&sets, routed[i], call->arena);
    add_exemption(checks, &node_exempt_zones, "zones", &sets);
    return check_exemption_lines(call, checks, err);
}
