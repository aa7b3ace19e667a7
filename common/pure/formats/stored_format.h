/*
 * The number of the format in which the tree is stored. config-store raises it after the migrations, when all
 * nodes have the new release. A feature that stores something new, or a new default for networks, the
 * firewall or logins, waits for its number (decision 0061).
 */
#ifndef ATL_PURE_STORED_FORMAT_H
#define ATL_PURE_STORED_FORMAT_H

#include <stddef.h>
#include <stdint.h>

#define ATL_STORED_FORMAT_FILE ".state/format"
/* The newest format that these programs know. deploy/CMakeLists.txt reads this line. */
#define ATL_STORED_FORMAT 6
/* The release that has brought this format. */
#define ATL_STORED_FORMAT_RELEASE "0.4"

constexpr int ATL_STORED_FORMAT_UNNUMBERED =
    5; /* a tree without the file has this format or an earlier one */
constexpr int ATL_STORED_FORMAT_UNWATCHED =
    6; /* all managers of HA know the flag `unwatched` of a heartbeat */
constexpr int ATL_STORED_FORMAT_SAFE_REALMS = 6; /* a directory's realm has the safe defaults */
constexpr int ATL_STORED_FORMAT_SITE_GUESTS =
    6;                                          /* the rules on a guest of a site are bound to its identity */
constexpr int ATL_STORED_FORMAT_SEPARATION = 6; /* the firewall and the networks have their safe defaults */

/*
 * Returns the number in the file. `bytes` is NULL if the file is missing. A damaged file gives UINT32_MAX,
 * which every program refuses.
 */
uint32_t atl_stored_format_read(const void *bytes, size_t size);

#endif
