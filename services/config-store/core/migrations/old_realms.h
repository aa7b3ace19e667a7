/* Realms that were set up with the defaults of release 0.3, which are those of Proxmox VE. Pure. */
#ifndef CONFIG_CORE_MIGRATIONS_OLD_REALMS_H
#define CONFIG_CORE_MIGRATIONS_OLD_REALMS_H

#include "core/import/document.h"

/*
 * Writes those defaults into an entry of domains.cfg, where the present defaults could stop its logins.
 * Returns the added settings, such as "mode=ldap", in the document's arena; NULL: the entry needs none.
 */
const char *config_realm_keep_old_defaults(struct config_entry *entry);

#endif
