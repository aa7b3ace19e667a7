/*
 * The identity of a guest: 32 random hexadecimal digits that last as long as the guest. Its file has the line
 *
 *     #atoll-identity: 100 0123456789abcdef0123456789abcdef
 *
 * Proxmox VE takes that for a note. The line names the guest's id, so it does not count
 * in a copy of the file under another id. The codec skips it, and config-store puts it back into each write.
 * A service that writes another line claims that identity; see atl_guest_identity_choose().
 */
#ifndef ATL_PURE_GUEST_IDENTITY_H
#define ATL_PURE_GUEST_IDENTITY_H

#include "pure/base/arena.h"

constexpr int ATL_GUEST_IDENTITY_BYTES = 16;
constexpr int ATL_GUEST_IDENTITY_SIZE = 2 * ATL_GUEST_IDENTITY_BYTES + 1; /* as text, with the NUL */
constexpr int ATL_GUEST_IDENTITY_LINE_MAX = 80;

#define ATL_GUEST_IDENTITY_NEW "new" /* as a claim, it asks for a new identity */

bool atl_guest_identity_is_valid(const char *text);
char *atl_guest_identity_from_bytes(const uint8_t random[ATL_GUEST_IDENTITY_BYTES], struct atl_arena *arena);

/* Tests the first line of the text. */
bool atl_guest_identity_is_line(const char *text);

/* Returns the identity in the file of a guest or of a backup, or NULL. vmid 0: the line may name any id. */
char *atl_guest_identity_read(const void *bytes, size_t size, uint32_t vmid, struct atl_arena *arena);
/* Returns the text with this identity or claim. NULL removes the line. */
char *atl_guest_identity_write(const char *text, const char *identity, uint32_t vmid,
                               struct atl_arena *arena);
/* Returns the text with the identity that the file of the guest `vmid` has. */
char *atl_guest_identity_carry(const char *text, const void *bytes, size_t size, uint32_t vmid,
                               struct atl_arena *arena);

/* A write of a guest's file. */
struct atl_guest_identity_change {
    const char *text;
    uint32_t vmid;
    const char *present;                                /* NULL: the guest is new, or has no identity yet */
    bool is_by_editor;                                  /* a person has written the text */
    bool (*is_taken)(const char *identity, void *user); /* another guest has it */
    void *user;
};
/* Returns the identity after the write, or ATL_GUEST_IDENTITY_NEW. */
const char *atl_guest_identity_choose(const struct atl_guest_identity_change *change,
                                      struct atl_arena *arena);

/*
 * Returns the claim of a guest that returns from a backup or from the bin. saved: its identity there, or
 * NULL. The result NULL keeps the identity of a replaced guest.
 */
const char *atl_guest_identity_of_return(const char *saved, bool has_other_id, bool is_unique);

enum atl_guest_match { ATL_GUEST_UNSURE, ATL_GUEST_SAME, ATL_GUEST_OTHER };
/* The result is unsure if one of the two is NULL. */
enum atl_guest_match atl_guest_identity_compare(const char *one, const char *other);

#endif
