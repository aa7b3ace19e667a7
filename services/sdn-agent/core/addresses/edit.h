/* The changes of reservations that users ask for. */
#ifndef SDN_CORE_ADDRESSES_EDIT_H
#define SDN_CORE_ADDRESSES_EDIT_H

#include "core/addresses/plan.h"

struct sdn_address_edit {
    enum atl_verb verb;
    const char *zone;
    const char *vnet;
    const char *ip;
    const char *mac; /* or NULL */
    uint32_t vmid;   /* 0: any */
    /* The result: */
    struct sdn_address_change changes[2];
    size_t change_count;
};

/*
 * It reads the configuration, the servers, the reservations and the node from the facts.
 * Errors: ATL_E_INVALID; ATL_E_ABSENT; ATL_E_EXISTS; ATL_E_STATE a guest has the address.
 */
enum atl_code sdn_addresses_edit(const struct sdn_address_facts *facts, struct sdn_address_edit *edit,
                                 struct atl_arena *arena, struct atl_error *err);

#endif
