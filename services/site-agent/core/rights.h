/* What a user may see and do at a site. The site sees only the token, so these checks are the only ones. */
#ifndef SITE_CORE_RIGHTS_H
#define SITE_CORE_RIGHTS_H

#include "core/rows.h"
#include "pure/access/acl_site.h"
#include "pure/codec/codec.h"

constexpr int SITE_OWNERS_MAX = 1024;

/* Who has started the last tasks through this node. Starts zeroed. */
struct site_owners {
    struct site_owner {
        uint64_t hash;
        char *upid;
        char *person;
    } items[SITE_OWNERS_MAX];
    size_t next;
};
void site_owners_add(struct site_owners *owners, const char *upid, const char *person);
void site_owners_done(struct site_owners *owners);

/* One user at one site. Set the first five members, and call site_viewer_init(). */
struct site_viewer {
    struct atl_subject *subject;
    const char *site;
    const struct site_rows *resources; /* give the pools of the guests */
    const struct site_owners *owners;
    const struct atl_map
        *bindings; /* by "SITE/ID", the identity that the rules on that guest mean; or NULL */

    bool is_admin;
    bool sees_all;  /* an administrator, and no rule below the site says otherwise */
    bool sees_site; /* has any right there */
};
void site_viewer_init(struct site_viewer *viewer);
/* True if the user has the privilege on a path of the site, such as "/nodes/" and "n1". Both may be "". */
bool site_viewer_has(const struct site_viewer *viewer, const char *privilege, const char *folder,
                     const char *name);

struct site_request {
    const struct atl_rpc *rpc; /* NULL: Atoll has no such method */
    struct atl_param *params;
    size_t count;
};
/* Returns the first value, or NULL. */
const char *site_request_value(const struct site_request *request, const char *name);

/* Errors: ATL_E_DENIED. */
enum atl_code site_viewer_check(const struct site_viewer *viewer, const struct site_request *request,
                                struct atl_error *err);

enum site_sight { SITE_HIDDEN, SITE_REDUCED, SITE_WHOLE };
enum site_sight site_viewer_sees(const struct site_viewer *viewer, const struct site_row *row);

/* True if the answer of the method must pass site_viewer_filter(). */
bool site_method_is_list(const struct atl_rpc *rpc);
/* Writes the answer with the entries that the user may see. */
void site_viewer_filter(const struct site_viewer *viewer, const struct site_request *request,
                        const char *answer, struct atl_buf *out);

/* Writes the answer of GET /access/permissions, in the site's own paths. path NULL: all of them. */
void site_viewer_write_permissions(const struct site_viewer *viewer, const char *path, struct atl_buf *out);

/*
 * Returns whether the rules on a guest have outlived it. `bound` is its identity, or empty for a guest of
 * Proxmox VE, which has none. That guest has ended once a list that was read after `bound_at` lacks it.
 */
bool site_binding_has_ended(const struct site_rows *resources, const char *id, const char *bound,
                            atl_ns bound_at);

#endif
