/* Describes a DNS API from the text of its script. Results live in the arena. */
#ifndef NODE_CORE_DNS_API_H
#define NODE_CORE_DNS_API_H

#include "pure/base/arena.h"

#define NODE_DNS_SCRIPTS "/etc/atoll/acme-dns"

struct node_dns_api {
    const char *name;   /* of the provider */
    const char *schema; /* JSON with the name and the variables */
};

/* Reads the variable dns_ID_info, which the scripts of acme.sh have. Without it, the name is the id. */
struct node_dns_api node_describe_dns_api(const char *id, const char *script, struct atl_arena *arena);
/* Returns the message for an API without a script. */
const char *node_name_missing_script(const char *node, const char *id, struct atl_arena *arena);

#endif
