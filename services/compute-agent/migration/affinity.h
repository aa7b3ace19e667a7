/* Adds the resource affinity rules of high availability to the preconditions of a migration. */
#ifndef COMPUTE_MIGRATION_AFFINITY_H
#define COMPUTE_MIGRATION_AFFINITY_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "compute.h"

/* Asks ha-crm, completes a copy of `reply` and answers the request; with a warning if ha-crm does not answer.
 * The contents of `reply` live in the request's arena, and not_allowed_nodes has room for every node. */
void compute_vm_affinity_reply(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                               const Atoll__Qemu__V1__MigratePreconditionReply *reply);

#endif
