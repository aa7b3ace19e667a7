/* POSIX ACLs as Linux stores them in extended attributes. Pure. */
#ifndef ATL_BACKUP_FORMAT_POSIX_ACL_H
#define ATL_BACKUP_FORMAT_POSIX_ACL_H

#include "backup/format/pxar.h"
#include "pure/base/arena.h"

#define ATL_POSIX_ACL_ACCESS  "system.posix_acl_access"
#define ATL_POSIX_ACL_DEFAULT "system.posix_acl_default"

enum atl_posix_acl_tag {
    ATL_POSIX_ACL_OWNER = 1,
    ATL_POSIX_ACL_USER = 2,
    ATL_POSIX_ACL_OWNING_GROUP = 4,
    ATL_POSIX_ACL_GROUP = 8,
    ATL_POSIX_ACL_MASK = 16,
    ATL_POSIX_ACL_OTHER = 32,
};

struct atl_posix_acl_rule {
    uint32_t tag;
    uint32_t permissions; /* r 4, w 2, x 1 */
    uint32_t id;          /* of a user or a group */
};

/* All zero is an empty ACL. Its memory is in the arena. */
struct atl_posix_acl {
    struct atl_posix_acl_rule *rules;
    size_t count;
    size_t capacity;
};

void atl_posix_acl_add(struct atl_posix_acl *acl, enum atl_posix_acl_tag tag, uint64_t permissions,
                       uint64_t id, struct atl_arena *arena);
/* Returns the first rule with this tag, or NULL. */
const struct atl_posix_acl_rule *atl_posix_acl_find(const struct atl_posix_acl *acl,
                                                    enum atl_posix_acl_tag tag);
/* Returns false if the value is not an ACL. */
[[nodiscard]] bool atl_posix_acl_decode(const struct atl_pxar_xattr *xattr, struct atl_arena *arena,
                                        struct atl_posix_acl *ret_acl);
/* Sorts the rules, of which there is at least one. name is borrowed. */
struct atl_pxar_xattr atl_posix_acl_encode(struct atl_posix_acl *acl, const char *name,
                                           struct atl_arena *arena);

#endif
