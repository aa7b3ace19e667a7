/*
 * The control channel of a tunnel from Proxmox VE: its commands, its names and its deadlines. Pure.
 * Each request and each answer is one line of JSON.
 */
#ifndef COMPUTE_CORE_MIGRATION_CONTROL_H
#define COMPUTE_CORE_MIGRATION_CONTROL_H

#include "core/guest/guest.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"

constexpr int COMPUTE_CONTROL_LINE_MAX = 2 << 20;
constexpr int COMPUTE_CONTROL_STORAGES_MAX = 64;
constexpr int COMPUTE_CONTROL_HEADER_BYTES = 8; /* of a stream with "+size" */

enum compute_control_verb {
    COMPUTE_CONTROL_VERSION,
    COMPUTE_CONTROL_BWLIMIT,
    COMPUTE_CONTROL_TICKET,
    COMPUTE_CONTROL_IMPORT,
    COMPUTE_CONTROL_QUERY,
    COMPUTE_CONTROL_CONFIG,
    COMPUTE_CONTROL_START,
    COMPUTE_CONTROL_STOP,
    COMPUTE_CONTROL_UNLOCK,
    COMPUTE_CONTROL_QUIT,
    COMPUTE_CONTROL_LIVE, /* a command that only the move of a running VM needs */
};

/* The texts live in the arena. Those that a verb requires are never NULL. */
struct compute_control_command {
    enum compute_control_verb verb;
    const char *name;
    char **storages; /* bwlimit: all; disk-import: one */
    size_t storage_count;
    uint64_t limit_kib_s; /* bwlimit; 0: none */
    char *path;           /* ticket */
    char *volname;        /* this and the next five: disk-import */
    char *format;
    char *export_formats;
    char *snapshot; /* may be NULL */
    bool with_snapshots;
    bool allow_rename;
    char *conf;     /* config */
    char *firewall; /* config; may be NULL */
    bool cleanup;   /* quit */
};

/*
 * Moves the first complete line from `input` into the arena, without its end. *ret_line is NULL if there is
 * none. Errors: ATL_E_LIMIT the line is too long.
 */
enum atl_code compute_control_take_line(struct atl_buf *input, struct atl_arena *arena, const char **ret_line,
                                        size_t *ret_length, struct atl_error *err);
/* Perl writes a number as a string or the reverse, and null for a missing value. Errors: ATL_E_INVALID. */
enum atl_code compute_control_parse(const char *line, size_t length, struct atl_arena *arena,
                                    struct compute_control_command *ret_command, struct atl_error *err);

/* The source uses these only as names. No such files exist. */
const char *compute_control_socket(const struct compute_guest_kind *kind, uint32_t vmid, bool for_disks,
                                   struct atl_arena *arena);

/* Returns the lower of two limits; 0 is none. */
uint64_t compute_control_lower_limit(uint64_t one, uint64_t other);

/* --- deadlines --- */

/* Times of the monotonic clock. */
struct compute_control_times {
    bool is_connected;
    bool has_quit;
    atl_ns heard_at;  /* the start, the last command, or the last bytes of a volume */
    atl_ns stream_at; /* since then the worker waits for more of a volume; 0: it does not */
};
/* Errors: ATL_E_DEADLINE the source has been silent for too long. */
enum atl_code compute_control_check_times(const struct compute_control_times *times, atl_ns now,
                                          struct atl_error *err);

/*
 * The source may keep a stream open after its last byte, and only raw+size tells its length. But the source
 * asks for the result only when it has written everything. So a stream is over when it has been quiet for a
 * while in which such questions have arrived. The checks of the volume then find one that was cut short.
 */
bool compute_control_is_stream_over(atl_ns first_query_at, atl_ns stream_at, atl_ns query_at);

#endif
