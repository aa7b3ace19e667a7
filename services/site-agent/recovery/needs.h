/* Reads the objects that guests need at one site. needs.c has the functions, and carry.c writes the objects.
 */
#ifndef SITE_RECOVERY_NEEDS_H
#define SITE_RECOVERY_NEEDS_H

#include "atoll/access/v1/access.atl.h"
#include "recovery/objects.h"
#include "recovery/run.h"

/* An object names only those of earlier kinds. */
enum site_kind {
    SITE_ALIAS,
    SITE_SET,
    SITE_SECURITY_GROUP,
    SITE_ROLE,
    SITE_USER_GROUP,
    SITE_POOL,
    SITE_KINDS
};

struct site_need_kind {
    const char *name;
    site_objects_fn *list;
    site_entries_fn *list_entries; /* may be NULL */
};
extern const struct site_need_kind site_need_kinds[SITE_KINDS];

/* Starts zeroed, but for the first two. It reads each list once, into the scratch. */
struct site_reader {
    const struct site_api *api;
    struct atl_arena *arena; /* gets the needs */
    struct site_objects lists[SITE_KINDS];
    const Atoll__Access__V1__ListAclReply *permissions;
    struct atl_list named[SITE_KINDS]; /* by the needs that it has read */
};

/* *ret_need is NULL if the site has no such object. */
enum atl_code site_reader_object(struct site_reader *reader, enum site_kind kind, const char *name,
                                 Atoll__Recovery__V1__Need **ret_need, struct atl_error *err);
/* Reads the permissions on the guest `vmid`. The need gets the member's id as its name. */
enum atl_code site_reader_permissions(struct site_reader *reader, uint32_t vmid,
                                      const Atoll__Recovery__V1__Member *member,
                                      Atoll__Recovery__V1__Need **ret_need, struct atl_error *err);
/* The option `enable` of a cluster's firewall. */
enum site_firewall { SITE_FIREWALL_OFF, SITE_FIREWALL_UNSET, SITE_FIREWALL_ON };
enum atl_code site_reader_switch(const struct site_api *api, enum site_firewall *ret_switch,
                                 struct atl_error *err);

/* Writes a request as URL-encoded parameters. */
char *site_form_write(const struct atl_rpc *rpc, const ProtobufCMessage *request, struct atl_arena *arena);

#endif
