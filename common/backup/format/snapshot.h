/* The names of snapshots, namespaces and the files in a snapshot. Pure. */
#ifndef ATL_BACKUP_FORMAT_SNAPSHOT_H
#define ATL_BACKUP_FORMAT_SNAPSHOT_H

#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int ATL_PBS_NAME_SIZE = 128;     /* an id or a file name, with the NUL */
constexpr int ATL_PBS_TIME_TEXT_SIZE = 21; /* "2026-01-31T11:00:00Z" */
constexpr int ATL_PBS_SNAPSHOT_TEXT_SIZE = 160;
constexpr int ATL_PBS_NAMESPACE_DEPTH_MAX = 7;
constexpr int ATL_PBS_NAMESPACE_SIZE = 257;

struct atl_pbs_snapshot {
    char type[8]; /* "vm", "ct" or "host" */
    char id[ATL_PBS_NAME_SIZE];
    int64_t time; /* seconds since 1970, up to the year 9999 */
};

bool atl_pbs_type_valid(const char *type);
/* An id, a file name or one level of a namespace: [A-Za-z0-9_][A-Za-z0-9._-]*, shorter than
 * ATL_PBS_NAME_SIZE. */
bool atl_pbs_name_valid(const char *name);
bool atl_pbs_namespace_valid(const char *ns); /* NULL and "" are the root */
/* Appends the folder of a valid namespace: "ns/a/ns/b/" for "a/b", nothing for the root. */
void atl_pbs_namespace_to_path(const char *ns, struct atl_buf *out);

void atl_pbs_time_to_text(int64_t time, char ret_text[ATL_PBS_TIME_TEXT_SIZE]); /* clamps to the range */
[[nodiscard]] bool atl_pbs_time_from_text(const char *text, int64_t *ret_time);

/* Checks and copies the parts. Errors: INVALID, for "backup-type", "backup-id" or "backup-time". */
enum atl_code atl_pbs_snapshot_init(struct atl_pbs_snapshot *snapshot, const char *type, const char *id,
                                    int64_t time, struct atl_error *err);
/* The text is "vm/100/2026-01-31T11:00:00Z". Errors: INVALID. */
void atl_pbs_snapshot_to_text(const struct atl_pbs_snapshot *snapshot,
                              char ret_text[ATL_PBS_SNAPSHOT_TEXT_SIZE]);
enum atl_code atl_pbs_snapshot_from_text(const char *text, struct atl_pbs_snapshot *ret_snapshot,
                                         struct atl_error *err);

enum atl_pbs_file_kind { ATL_PBS_FILE_OTHER, ATL_PBS_FILE_BLOB, ATL_PBS_FILE_FIXED, ATL_PBS_FILE_DYNAMIC };
/* By the ending: .blob, .fidx, .didx. OTHER also for a name that is not valid. */
enum atl_pbs_file_kind atl_pbs_file_kind_of(const char *name);

#endif
