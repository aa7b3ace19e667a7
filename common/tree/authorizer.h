/*
 * The authorizer verifies assertions and permissions against user.cfg and the nodes' keys. It implements
 * struct atl_guard for the bus.
 *
 * In a service:
 *     cache = atl_tree_cache_open(bus, (const char *const[]){ATL_AUTHORIZER_PREFIXES, "nodes/n1/", NULL});
 *     authorizer = atl_authorizer_new(bus, cache);    (sets the bus's guard; both must outlive it)
 * config-store calls atl_authorizer_update() instead of using a cache. Call all functions from the loop's
 * thread.
 */
#ifndef ATL_TREE_AUTHORIZER_H
#define ATL_TREE_AUTHORIZER_H

#include "bus/bus.h"
#include "pure/access/acl.h"
#include "pure/access/logouts.h"
#include "pure/access/seats.h"
#include "tree/cache.h"

#define ATL_AUTHORIZER_PREFIXES "user.cfg", ".state/key/", ".state/directory/", ATL_LOGOUTS_FILE

struct atl_authorizer;

/*
 * tree_cache must cover ATL_AUTHORIZER_PREFIXES, and also ATL_SEAT_PREFIXES if the user of a desktop calls
 * the service. If it is NULL, the owner calls atl_authorizer_update(). bus may be NULL in tests.
 */
struct atl_authorizer *atl_authorizer_new(struct atl_bus *bus, struct atl_tree_cache *tree_cache);
void atl_authorizer_free(struct atl_authorizer **authorizer);

/* Notes a change of any file. bytes NULL: deleted. */
void atl_authorizer_update(struct atl_authorizer *authorizer, const char *path, const char *bytes,
                           size_t size);
/* Without a tree cache: ends a batch of changes, before the revision. True if the seats have changed. */
bool atl_authorizer_derive_seats(struct atl_authorizer *authorizer, atl_seat_files_fn *list_files,
                                 void *user);
/* Sets the current revision and rechecks the requests that wait for it. */
void atl_authorizer_set_revision(struct atl_authorizer *authorizer, struct atl_revision revision);
/* Without a tree cache: sets the callback that reports whether updates have stopped. NULL: never. */
void atl_authorizer_on_frozen(struct atl_authorizer *authorizer, bool (*frozen)(void *user), void *user);
/* For tests: wall clock in seconds instead of the machine's; 0: the machine's. */
void atl_authorizer_set_time(struct atl_authorizer *authorizer, int64_t now);

struct atl_guard atl_authorizer_guard(struct atl_authorizer *authorizer);

/* True if a logout has ended the session. */
bool atl_authorizer_is_logged_out(const struct atl_authorizer *authorizer, uint64_t session);

/* user.cfg as it is now; borrowed until the next round of the loop. Never NULL. */
const struct atl_acl *atl_authorizer_acl(const struct atl_authorizer *authorizer);

/*
 * Returns the subject of a request, for further checks in a handler (filtering lists, `code` permissions). It
 * is valid until the next round of the loop, so fetch it again after any wait.
 * Errors: ATL_E_UNAUTHENTICATED there is no user, or the user is no longer valid.
 */
enum atl_code atl_authorizer_subject(struct atl_authorizer *authorizer, const struct atl_principal *principal,
                                     struct atl_subject *ret_subject, struct atl_error *err);

/*
 * Requires one of the privileges (NULL-terminated) on path. A service that calls without a user, for itself
 * or for a task, always passes.
 * Errors: ATL_E_DENIED "Permission check failed (PATH, PRIV)".
 */
enum atl_code atl_authorizer_require(struct atl_authorizer *authorizer, const struct atl_principal *principal,
                                     const char *path, const char *const *any, struct atl_error *err);
/* The same for Data.Destroy. `what` names the parameter or the operation that needs it. */
enum atl_code atl_authorizer_require_destroy(struct atl_authorizer *authorizer,
                                             const struct atl_principal *principal, const char *path,
                                             const char *what, struct atl_error *err);

#endif
