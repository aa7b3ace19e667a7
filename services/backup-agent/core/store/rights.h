/* The rights of a user in the namespaces of a backup store. */
#ifndef BACKUP_CORE_STORE_RIGHTS_H
#define BACKUP_CORE_STORE_RIGHTS_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "pure/access/acl.h"
#include "pure/access/assertion.h"

enum backup_right {
    BACKUP_RIGHT_LIST = 1,  /* Datastore.Audit: list all groups */
    BACKUP_RIGHT_WRITE = 2, /* Datastore.AllocateSpace: back up; list, read and annotate own groups */
    BACKUP_RIGHT_ADMIN = 4, /* Datastore.Allocate: everything; it sets the other bits too */
};

/*
 * Checks that the account of an assertion is still valid and has the same password or secret. The assertion
 * itself may have expired. Errors: UNAUTHENTICATED.
 */
enum atl_code backup_rights_identify(const struct atl_acl *acl, const struct atl_assertion *claims,
                                     int64_t now, struct atl_arena *arena, struct atl_subject *ret_subject,
                                     struct atl_error *err);
/* True if a later admission still has the rights to read and write that `admitted` has on the namespace. */
bool backup_rights_remain(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns,
                          const Atoll__Datastore__V1__Admission *later);

/* Fills the grants of `admitted` from the rules at and below /datastore/STORE. False: no right at all. */
bool backup_rights_collect(struct atl_subject *subject, Atoll__Datastore__V1__AdmittedStore *admitted,
                           struct atl_arena *arena);

/* Returns the bits of enum backup_right for a namespace. */
unsigned int backup_rights_on(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns);

/* Returns the part of `ns` below `parent` ("" if they are equal), or NULL if it lies elsewhere. */
const char *backup_namespace_below(const char *ns, const char *parent);
unsigned int backup_namespace_depth(const char *ns);
const char *backup_namespace_join(const char *parent, const char *rest, struct atl_arena *arena);
/* True if the user has the right on every namespace below `ns`, also on those that do not exist yet. */
bool backup_rights_hold_below(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns,
                              enum backup_right right);

#endif
