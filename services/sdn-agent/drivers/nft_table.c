/* Replaces a table of nftables when it is outdated; see nft_table.h. */
#include "drivers/nft_table.h"

#include <stdlib.h>

#include "drivers/port_links.h"
#include "pure/base/fnv.h"

enum atl_code sdn_nft_table_keep(void *host, struct sdn_nft_table *table, const char *removal,
                                 const char *text, struct atl_error *err)
{
    const struct sdn_nft_table wanted = {.hash = atl_fnv64_text(ATL_FNV64_INIT, text ?: ""),
                                         .generation = text != NULL ? sdn_nft_generation(host) : 0,
                                         .is_known = true};
    if (table->is_known && table->hash == wanted.hash && table->generation == wanted.generation)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *commands = atl_format("%s%s", removal, text ?: "");
    ATL_TRY(sdn_nft_run(host, commands, NULL, err));
    *table = wanted;
    return ATL_OK;
}
