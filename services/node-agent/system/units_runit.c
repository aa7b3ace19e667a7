/* Controls the services of a node that the quickstart runs without systemd. */
#include "system/units.h"

static void runit_describe(struct atl_oneshot *call, const char *unit, Atoll__Node__V1__Service *row)
{
    bool is_running =
        strncmp(node_read_optional(
                    call, atl_arena_format(call->arena, "%s/sv/%s/supervise/stat", call->run_dir, unit)),
                "run", 3) == 0;
    row->state = atl_arena_strdup(call->arena, is_running ? "running" : "dead");
    row->active_state = atl_arena_strdup(call->arena, is_running ? "active" : "inactive");
    row->unit_state = atl_arena_strdup(call->arena, "enabled");
}

static enum atl_code runit_control(struct atl_oneshot *call, const char *unit, const char *method,
                                   struct atl_error *err)
{
    const char *verb = "restart";
    char *output = NULL;
    if (strcmp(method, "StartUnit") == 0)
        verb = "start";
    else if (strcmp(method, "StopUnit") == 0)
        verb = "stop";
    const char *folder = atl_arena_format(call->arena, "%s/sv/%s", call->run_dir, unit);
    return node_run(call, (const char *const[]){"sv", "-w", "60", verb, folder, NULL}, 2 * ATL_MINUTE,
                    &output, err);
}

const struct node_supervisor node_runit = {runit_describe, runit_control};
