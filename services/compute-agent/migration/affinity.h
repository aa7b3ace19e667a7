/* Adds the resource affinity rules of high availability to the preconditions of a migration. */
#ifndef COMPUTE_MIGRATION_AFFINITY_H
#define COMPUTE_MIGRATION_AFFINITY_H

#include "atoll/qemu/v1/qemu.pb-c.h"
#include "compute.h"

/*
 * Asks ha-crm for the rules, adds them to a copy of `reply`, and answers the request. If ha-crm does not
 * answer, the answer has a warning. The contents of `reply` must live in the request's arena, and
 * not_allowed_nodes must have room for every node.
 */
void compute_vm_affinity_reply(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                               const Atoll__Qemu__V1__MigratePreconditionReply *reply);

#endif
