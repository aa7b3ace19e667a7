/*
 * Derives the rights on desktops from the records of the pools. A record gives its user a seat on the guest
 * that has the recorded identity. atl_subject_granted() checks the pool's group.
 */
#ifndef ATL_PURE_SEATS_H
#define ATL_PURE_SEATS_H

#include "pure/access/acl.h"
#include "pure/base/map.h"

#define ATL_SEAT_RECORDS ".state/fleet/"
/* A cache also needs the files of the guests on which its service checks rights. */
#define ATL_SEAT_PREFIXES "fleets.cfg", ATL_SEAT_RECORDS

/* Starts zeroed. */
struct atl_seats {
    struct atl_seat *items; /* sorted as in struct atl_acl */
    size_t count;
    size_t capacity;
    uint64_t hash; /* of the items */

    struct atl_arena arena;
    struct atl_map records; /* those with a seat, by their path */
    struct atl_map guests;  /* the same by their guest's id */
    struct atl_map pools;
};

/* Calls atl_seats_add() for each file below the prefix. */
typedef void atl_seat_files_fn(struct atl_seats *seats, const char *prefix, void *user);

/* Replaces the seats. Without a record that has one, it reads no file of a guest. */
void atl_seats_read(struct atl_seats *seats, atl_seat_files_fn *list_files, void *user);
/* Ignores other and damaged files. */
void atl_seats_add(struct atl_seats *seats, const char *path, const void *bytes, size_t size);
/* True if the new content of a file may change the seats. bytes NULL: it was deleted. */
bool atl_seats_depend_on(const struct atl_seats *seats, const char *path, const void *bytes, size_t size);
void atl_seats_done(struct atl_seats *seats);

/* Returns a record without its seat if that belongs to one of the users, and otherwise no data. */
ProtobufCBinaryData atl_seat_vacate(const struct atl_map *users, const char *path, const void *bytes,
                                    size_t size, struct atl_arena *arena);

#endif
