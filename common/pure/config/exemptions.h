/*
 * The guests that are exempt from a rule that separates tenants. Only an administrator writes the file. A
 * line has the kind and the identity of a guest, so an exemption never passes to the next guest with that id:
 *
 *     vlans 0123456789abcdef0123456789abcdef # 100
 *
 * A line of the kind `senders` has the name of a zone in place of the identity.
 */
#ifndef ATL_PURE_EXEMPTIONS_H
#define ATL_PURE_EXEMPTIONS_H

#include "pure/access/acl.h"
#include "pure/base/buf.h"

#define ATL_EXEMPTIONS_FILE "sdn/exemptions"
/* Its ports without `tag` and `trunks` carry all VLANs, although it is in a pool. */
#define ATL_EXEMPT_VLANS "vlans"
/* It may send with the MAC addresses of other guests. */
#define ATL_EXEMPT_MACS "macs"
/* The zone takes the packets of its tunnels from any sender. */
#define ATL_EXEMPT_SENDERS "senders"

/* Returns a sorted list of "KIND IDENTITY". */
struct atl_list atl_exemptions_read(const char *text, struct atl_arena *arena);
/* Reads only the lines with a comment, as an upgrade or an import writes them. */
struct atl_list atl_exemptions_read_unconfirmed(const char *text, struct atl_arena *arena);
/* `identity` may be NULL. */
bool atl_exemptions_have(const struct atl_list *exemptions, const char *kind, const char *identity);

/* A guest that an upgrade or an import takes over. */
struct atl_exempt_guest {
    const char *plain; /* its file, as atl_file_plain() returns it */
    const char *identity;
    uint32_t vmid;
    const struct atl_acl *acl; /* has its pool */
};
/* Appends the lines that keep the traffic of the guest working, unless `exemptions` has them. */
void atl_exemptions_add_needed(const struct atl_list *exemptions, const struct atl_exempt_guest *guest,
                               struct atl_buf *lines);
/* Appends the line that lets a zone keep its senders, unless `exemptions` has it. */
void atl_exemptions_add_zone(const struct atl_list *exemptions, const char *zone, struct atl_buf *lines);
/* Returns the text of the file with more lines. */
const char *atl_exemptions_extend(const char *text, const char *lines, struct atl_arena *arena);

/* True if the guest is a member of a pool. */
bool atl_is_in_pool(const struct atl_acl *acl, uint32_t vmid);

#endif
