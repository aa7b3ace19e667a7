/* Reads the output of APT and dpkg. Results live in the arena. */
#ifndef NODE_CORE_PACKAGES_H
#define NODE_CORE_PACKAGES_H

#include "atoll/node/v1/apt.pb-c.h"
#include "pure/base/arena.h"

/* Lists the packages that `apt-get --simulate dist-upgrade` would install. */
Atoll__Node__V1__PackageList *node_parse_simulation(const char *text, struct atl_arena *arena);
/* Adds the descriptions from the output of `apt-cache show`. */
void node_add_descriptions(Atoll__Node__V1__PackageList *list, const char *text, struct atl_arena *arena);

#define NODE_DPKG_FORMAT                                                                                     \
    "${Package}\t${Version}\t${Architecture}\t${db:Status-Status}\t${Section}\t${Priority}\t${binary:"       \
    "Summary}\n"
/* Lists the platform's packages in the output of dpkg-query with NODE_DPKG_FORMAT. */
Atoll__Node__V1__PackageList *node_parse_installed(const char *text, struct atl_arena *arena);
/* Returns the release of an installed kernel that is newer than the running one and of the same flavour, or
 * NULL. */
const char *node_find_newer_kernel(const Atoll__Node__V1__PackageList *installed, const char *running);

#endif
