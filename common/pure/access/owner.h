/* The rule for objects that act with the rights of an owner, such as fleets. */
#ifndef ATL_PURE_OWNER_H
#define ATL_PURE_OWNER_H

#include "pure/access/acl_site.h"
#include "pure/base/text.h"

#define ATL_DESKTOP_ROLE "PVEDesktopUser" /* the user of a desktop has it on that guest */

/* A user may act as itself and as its tokens, and an administrator as anybody. `subject` is the caller. */
static inline bool atl_may_act_as(const char *caller, struct atl_subject *subject, const char *owner)
{
    const char *rest = atl_text_after(owner, caller);
    return (rest != NULL && (rest[0] == '\0' || rest[0] == '!')) || atl_subject_administers(subject, "/");
}

#endif
