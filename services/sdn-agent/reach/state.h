/* Declarations that the files of this folder share. */
#ifndef SDN_REACH_STATE_H
#define SDN_REACH_STATE_H

#include "core/reach/reach.h"
#include "drivers/nft_table.h"
#include "sdn.h"

struct sdn_reach {
    struct sdn *sdn;
    struct atl_arena guest_arena;
    struct sdn_reach_guests guests;
    bool has_guests; /* no file of a guest has changed since they were read */
    struct atl_arena forward_arena;
    struct sdn_forwards forwards;
    bool has_failed; /* the kernel lacks the forwards */
    struct sdn_nft_table table;
    uint64_t failure_hash; /* suppresses repeated failures in the log */
};

/* Plans the published ports, and puts them in force. Errors: ATL_E_IO. */
enum atl_code sdn_reach_publish(struct sdn_reach *reach, const struct sdn_reach_input *input,
                                struct atl_error *err);

#endif
