/* Proposes the node, storages and networks for a guest that moves to another site. */
#ifndef SITE_CORE_PROPOSAL_H
#define SITE_CORE_PROPOSAL_H

#include "atoll/site/v1/site.pb-c.h"
#include "core/devices.h"

/* What the request gives stays. The hosts are sorted. The proposal borrows from all arguments. */
Atoll__Site__V1__MoveProposal *site_propose(const Atoll__Site__V1__MoveRequest *request, const char *type,
                                            const struct site_devices *devices,
                                            const struct site_hosts *hosts, struct atl_arena *arena);

#endif
