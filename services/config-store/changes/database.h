/* The SQLite file of the record. All functions block, and one thread at a time may call them. */
#ifndef CONFIG_CHANGES_DATABASE_H
#define CONFIG_CHANGES_DATABASE_H

#include "core/changes/entry.h"
#include "pure/access/acl.h"
#include "pure/base/error.h"

/* The oldest entries go when all together, with their indexes, pass this size. */
constexpr int CONFIG_RECORD_BYTES_MAX = 32 << 20;

enum config_edge { CONFIG_NO_EDGE, CONFIG_EDGE_CREATE, CONFIG_EDGE_DELETE };

struct config_record_row {
    struct config_change_id id;
    ProtobufCBinaryData stored;
    const char *object;    /* for writing */
    enum config_edge edge; /* for writing */
    bool is_former;        /* from reading; see struct config_found_change */
};

struct config_record_rows {
    struct config_record_row *items;
    size_t count;
    size_t capacity;
};

struct config_record_write {
    struct config_record_rows rows;        /* known ids are skipped */
    ProtobufCBinaryData state;             /* a RecordState */
    const struct atl_revision *drop_after; /* first removes the newer entries; may be NULL */
    struct atl_list blanked;               /* the ids of entries that lose their values */
    struct atl_revision trimmed;           /* result: the newest revision that lost an entry to the bound */
};

struct config_record_query {
    const char *object;            /* NULL: all */
    struct config_change_id after; /* both ends are excluded */
    struct config_change_id before;
    bool is_oldest_first;
};

struct config_record;

/* Opens the file at its first use, and again after a failure. It replaces a damaged file by an empty one. */
struct config_record *config_record_new(const char *path, uint64_t bytes_max);
void config_record_free(struct config_record **record);

/* Errors of all three: ATL_E_IO. A new file has an empty state. */
enum atl_code config_record_read_state(struct config_record *record, struct atl_arena *arena,
                                       ProtobufCBinaryData *ret_state, struct atl_error *err);
/* Is atomic. It does not wait for the disk, so a power failure may lose the last writes. */
enum atl_code config_record_write(struct config_record *record, struct config_record_write *write,
                                  struct atl_error *err);
/* Reads one page of at most 256 rows or about 512 KiB. No rows: the query has no more. */
enum atl_code config_record_read(struct config_record *record, const struct config_record_query *query,
                                 struct atl_arena *arena, struct config_record_rows *ret_rows,
                                 struct atl_error *err);

#endif
