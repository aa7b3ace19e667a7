/* The IPAMs and DNS servers: the files sdn/ipams.cfg and sdn/dns.cfg. Their changes need no apply. */
#ifndef SDN_CORE_ADDRESSES_SERVERS_H
#define SDN_CORE_ADDRESSES_SERVERS_H

#include "core/zones/config.h"

#define SDN_BUILT_IN_IPAM "pve"

enum sdn_server_file { SDN_IPAMS, SDN_NAME_SERVERS, SDN_SERVER_FILES };

struct sdn_server_kind {
    struct atl_collection collection;
    const char *acl_path;
};
extern const struct sdn_server_kind sdn_server_kinds[SDN_SERVER_FILES];

/* Starts zeroed. Once it is read, it has the built-in IPAM. */
struct sdn_servers {
    struct atl_objects files[SDN_SERVER_FILES];
};

void sdn_servers_read(struct sdn_servers *servers, enum sdn_server_file file, const char *bytes, size_t size,
                      struct atl_arena *arena);
/* Returns NULL for an unknown name. */
const struct atl_section *sdn_servers_find(const struct sdn_servers *servers, enum sdn_server_file file,
                                           const char *name);
bool sdn_servers_is_outside_ipam(const struct sdn_servers *servers, const char *name);

/* Returns the IPAM of a zone, or NULL if nothing manages its addresses. */
const char *sdn_zone_ipam(const Atoll__Sdn__V1__Zone *zone);

#endif
