/*
 * The comments at the top of a section of a guest's file hold its notes. Their first line may hold the
 * display name instead. Proxmox VE takes that line for a note, so it keeps it without a warning.
 */
#ifndef ATL_PURE_GUEST_COMMENTS_H
#define ATL_PURE_GUEST_COMMENTS_H

#include "pure/base/arena.h"

#define ATL_DISPLAY_NAME_MARK "atoll-display-name: "

struct atl_guest_comments { /* each may be NULL */
    char *display_name;
    char *notes;
};

/* Reads the first section of a text that atl_file_plain() has returned. */
struct atl_guest_comments atl_guest_comments_read(const char *plain, struct atl_arena *arena);

#endif
