/* Keeps small tables of nftables at their text, by replacing them as a whole. */
#ifndef SDN_DRIVERS_NFT_TABLE_H
#define SDN_DRIVERS_NFT_TABLE_H

#include "pure/base/error.h"

/* What the kernel has. Starts zeroed. */
struct sdn_nft_table {
    uint64_t hash;
    uint32_t generation;
    bool is_known;
};

/*
 * Runs `removal` and `text` in one transaction, if the text is new or another program has changed nftables.
 * The text NULL only removes the tables. Errors: ATL_E_IO.
 */
enum atl_code sdn_nft_table_keep(void *host, struct sdn_nft_table *table, const char *removal,
                                 const char *text, struct atl_error *err);

#endif
