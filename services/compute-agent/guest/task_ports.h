/* Calls of task workers to sdn-agent about the ports of a guest. They outlast a restart of that agent. */
#ifndef COMPUTE_GUEST_TASK_PORTS_H
#define COMPUTE_GUEST_TASK_PORTS_H

#include "core/guest/ports.h"
#include "task/task.h"

/*
 * A request without interfaces succeeds at once. An error names the setting. ret_bridge_mtus (may be NULL)
 * gets one number for each interface, in the arena.
 */
enum atl_code compute_ports_check(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports,
                                  struct atl_arena *arena, const uint32_t **ret_bridge_mtus,
                                  struct atl_error *err);
enum atl_code compute_ports_plug(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports,
                                 struct atl_error *err);
/* It ignores failures, because sdn-agent also notices that the links are gone. */
void compute_ports_unplug(struct atl_task *task, const Atoll__Network__V1__PortsRequest *ports);

#endif
