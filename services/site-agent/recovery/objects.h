/* Lists the objects that guests need, each with the request that creates it at another site. */
#ifndef SITE_RECOVERY_OBJECTS_H
#define SITE_RECOVERY_OBJECTS_H

#include "atoll/firewall/v1/rules.atl.h"
#include "worker/api.h"

struct site_object {
    const char *name;                      /* never NULL; the address of a set's entry, or "" for a rule */
    const Atoll__Firewall__V1__Rule *rule; /* NULL unless it is a rule */
    const ProtobufCMessage *row;
    const ProtobufCMessage *request; /* has only the parameters that a plan keeps */
};

struct site_objects {
    const struct atl_rpc *create; /* NULL for the entries of a guest */
    struct site_object *items;
    size_t count;
    size_t capacity;
};

/* Each adds to a list in the scratch. */
typedef enum atl_code site_objects_fn(const struct site_api *api, struct site_objects *list,
                                      struct atl_error *err);
site_objects_fn site_list_aliases, site_list_sets, site_list_security_groups, site_list_roles,
    site_list_user_groups, site_list_pools;

typedef enum atl_code site_entries_fn(const struct site_api *api, const char *name, struct site_objects *list,
                                      struct atl_error *err);
site_entries_fn site_list_set_entries, site_list_group_rules;

/* Adds the rules of a guest, and the entries of all its sets. They have no request. */
enum atl_code site_list_guest_entries(const struct site_guest *guest, struct site_objects *list,
                                      struct atl_error *err);

#endif
