/* The claims on a guest id: its pool, its permissions and its firewall rules. Pure. */
#ifndef CONFIG_CORE_TREE_CLAIMS_H
#define CONFIG_CORE_TREE_CLAIMS_H

#include "pure/access/acl.h"

/* Has a mark for each id that has left /etc/pve and still has its claims. */
#define CONFIG_UNLINKED_FOLDER ".state/unlinked/"

/* Removes the guest from its pool, and removes the permissions on it. */
void config_forget_guest(struct atl_acl *acl, uint32_t vmid);
/* Removes the permissions on a guest of a site. name: "SITE/ID". */
void config_forget_site_guest(struct atl_acl *acl, const char *name);

#endif
