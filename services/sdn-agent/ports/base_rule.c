/* Keeps the base rule in the kernel. It lists the tables only after a transaction of another program. */
#include "drivers/port_links.h"
#include "io/log.h"
#include "ports/keeper.h"

enum atl_code sdn_base_rule_commit(struct sdn_port_keeper *keeper, const struct atl_buf *commands,
                                   struct atl_error *err)
{
    if (commands->length == 0)
        return ATL_OK;
    const enum atl_code code = sdn_nft_run(keeper->sdn->host, commands->data, NULL, err);
    if (code != ATL_OK)
        keeper->generation = 0;
    return code;
}

enum atl_code sdn_base_rule_refresh(struct sdn_port_keeper *keeper, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf listing = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    const uint32_t generation = sdn_nft_generation(keeper->sdn->host);
    if (generation != 0 && generation == keeper->generation)
        return ATL_OK;
    keeper->generation = generation;
    sdn_port_rules_done(&keeper->rules);
    for (const char *const *command = sdn_port_rules_list; *command != NULL; command++)
        (void)sdn_nft_run(keeper->sdn->host, *command, &listing, NULL); /* a missing table lists nothing */
    if (listing.length > 0 && sdn_port_rules_read(listing.data, &keeper->rules))
        return ATL_OK;
    sdn_port_rules_done(&keeper->rules);
    for (const struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next) {
        const struct sdn_port_record *record = &plugged->record;
        sdn_port_rules_put(&keeper->rules, SDN_SET_GUESTS, record->port.name, true, NULL);
        sdn_port_rules_put(&keeper->rules, SDN_SET_ADMITTED, record->port.name,
                           !record->is_stale && !record->port.link_down, NULL);
    }
    sdn_port_rules_write(&keeper->rules, &commands);
    ATL_TRY(sdn_base_rule_commit(keeper, &commands, err));
    atl_log(ATL_INFO, "network-step", "loading the nftables tables 'atoll_ports' for guests' ports");
    return ATL_OK;
}
