/* The file of a guest on its way into the bin and back. Pure; results live in the arena. */
#ifndef COMPUTE_CORE_BIN_TEXT_H
#define COMPUTE_CORE_BIN_TEXT_H

#include "core/guest/guest.h"
#include "pure/guest/bin.h"

#define COMPUTE_BIN_LOCK "destroyed"

/* Returns the locked file that holds the guest's id while its volumes are renamed. It names no volume. */
char *compute_bin_placeholder(const Atoll__Bin__V1__Record *record, struct atl_arena *arena);
/* Returns the id of the entry if the text is a placeholder, otherwise NULL. */
char *compute_bin_entry_of(const char *text, struct atl_arena *arena);

/*
 * Replaces each kept volume with its `place`. Removes the settings with any other volume of a guest, because
 * another guest may have that name by now, and adds these volumes to `lost`. An entry that is on its way back
 * to its place keeps the volumes of `stayed`.
 */
char *compute_bin_place_volumes(const char *text, const Atoll__Bin__V1__Record *record, uint32_t vmid,
                                struct atl_list *lost, struct atl_arena *arena);

/*
 * Saved memory names the id, the paths of the disks and the addresses, which another guest may have by now.
 * Without its digest, Atoll does not resume it. Returns NULL if the text has no such memory.
 */
char *compute_bin_disown_memory(const char *text, struct atl_arena *arena);
/* Returns the length of the text up to the header of the next section. */
size_t compute_bin_section_length(const char *text);
/*
 * Takes the volumes that have stayed with the restored guest out of the snapshots of the former one, because
 * the restore has deleted their snapshots. Adds these volumes to `left_out`.
 */
char *compute_bin_leave_out_stayed(const char *text, const Atoll__Bin__V1__Record *record,
                                   struct atl_list *left_out, struct atl_arena *arena);

/* Returns the setting of the present configuration that names the volume, or NULL. */
char *compute_bin_setting_of(const char *text, const char *volid, struct atl_arena *arena);
/* Returns the text with the volume as an unused one, or NULL if no such setting is free. */
char *compute_bin_add_unused(const char *text, const char *volid, struct atl_arena *arena);

struct compute_bin_copy {
    const char *volid;
    const char *copy;
};
/*
 * Returns the file of a guest that has the present settings, and copies in place of these volumes. The file
 * has no snapshots, no lock, no saved memory and no other unused volumes.
 */
char *compute_bin_describe_state(const char *text, const struct compute_bin_copy *copies, size_t count,
                                 struct atl_arena *arena);

/* A MAC address or a system UUID, which two guests must not share. */
struct compute_bin_address {
    const char *setting; /* NULL ends a list */
    const char *value;
    bool is_taken;
};
constexpr int COMPUTE_BIN_RANDOM_BYTES = 16;

struct compute_bin_address *compute_bin_list_addresses(const char *text, struct atl_arena *arena);
/* Marks those that the file of another guest has. */
void compute_bin_mark_taken(struct compute_bin_address *addresses, const char *other);
/* Returns a new value. A MAC address keeps its prefix. */
char *compute_bin_new_address(const char *old, const uint8_t random[COMPUTE_BIN_RANDOM_BYTES],
                              struct atl_arena *arena);
/* Replaces the address in all sections, but not in the notes. */
char *compute_bin_replace_address(const char *text, const char *old, const char *new,
                                  struct atl_arena *arena);

#endif
