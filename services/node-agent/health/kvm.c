/* The warning about a node that has lost KVM. compute-agent runs the probe. */
#include "health/checks.h"
#include "pure/config/warning_files.h"

enum atl_code node_check_kvm(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    char *reason = NULL;
    ATL_TRY(node_read_file(call, atl_arena_format(call->arena, ATL_KVM_LOST_FILE, call->state_dir), &reason,
                           err));
    if (reason[0] != '\0')
        node_add_finding(&checks->own, &(struct node_finding){
                                           .check = &node_kvm_lost, .words = {reason}, .is_error = true});
    return ATL_OK;
}
