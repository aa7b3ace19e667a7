/* Sends the warnings about the interfaces file and the state of the zones to the status view of config-store.
 */
#ifndef SDN_PUSH_H
#define SDN_PUSH_H

#include "pure/formats/warnings.h"
#include "service/service.h"
#include "zones/zones.h"

/* Starts as all zeroes. */
struct sdn_pusher {
    struct atl_call *call;
    uint64_t epoch;
    uint64_t sequence;
    atl_ns due;
    uint64_t zones_hash;
    bool had_content; /* the last push was not empty */
};

/* Call it after each reading of the file. Without faults and zones, it sends nothing. */
void sdn_pusher_update(struct sdn_pusher *pusher, const struct atl_program *program,
                       const struct atl_warnings *warnings, const struct sdn_zone_states *zones);
void sdn_pusher_done(struct sdn_pusher *pusher);

#endif
