/* The digests of several chunks at once, one in each lane of the vector registers. Pure. */
#ifndef ATL_BACKUP_FORMAT_LANES_H
#define ATL_BACKUP_FORMAT_LANES_H

#include "backup/format/key.h"

constexpr int ATL_PBS_LANES = 16;
constexpr int ATL_PBS_LANES_USEFUL =
    8; /* unused lanes cost time too, so fewer chunks are faster one by one */
constexpr int ATL_PBS_LANE_BLOCK_BYTES = 64;

struct atl_pbs_lane {
    const struct atl_pbs_key *key; /* may be NULL */
    const void *data;
    struct atl_pbs_digest digest; /* the result: the same as that of atl_pbs_digest_of() */
};

/* True on processors with AVX-512. */
bool atl_pbs_has_lanes(void);

/*
 * Hashes 1 to ATL_PBS_LANES chunks of `size` bytes each, a multiple of ATL_PBS_LANE_BLOCK_BYTES. On a
 * processor without lanes, it hashes them one by one.
 */
void atl_pbs_digest_lanes(struct atl_pbs_lane *lanes, size_t count, size_t size);

/* The checksums that S3 wants of a body. */
struct atl_pbs_sums {
    const void *data;
    size_t size;
    uint8_t sha256[32], md5[16]; /* the results */
};

/*
 * Hashes up to ATL_PBS_LANES bodies of any sizes. Returns false and does nothing if that is no faster than
 * one by one: without lanes, or if the bodies fill too little of them.
 */
bool atl_pbs_sum_lanes(struct atl_pbs_sums *sums, size_t count);

#endif
