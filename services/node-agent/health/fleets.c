/* The warning about fleets that cannot go on. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/check_table.h"
#include "health/checks.h"

enum atl_code node_check_fleets(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_file file;
    const void *output = NULL;
    if (!checks->leads && !checks->is_thorough)
        return ATL_OK;
    ATL_TRY(atl_oneshot_read(call, "fleets.cfg", &file, err));
    if (file.size == 0)
        return ATL_OK;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_fleet_v1_Fleets_List,
                             &pb_fleet_list_request_new(call->arena)->base, &output, err));

    const Atoll__Fleet__V1__FleetList *fleets = output;
    for (size_t i = 0; i < fleets->n_entry; i++) {
        const Atoll__Fleet__V1__FleetRow *row = fleets->entry[i];
        if (row->problem != NULL)
            node_add_finding(&checks->cluster,
                             &(struct node_finding){.check = &node_fleet_halted,
                                                    .subject = row->settings->fleet,
                                                    .words = {row->settings->fleet, row->problem}});
    }
    return ATL_OK;
}
