/*
 * The ledger of a bucket: for each key, the version that the store uses, and the end of its lock.
 *
 * Its file has one line for each key, in the order of the keys: KEY ID TAG SIZE LOCKED-UNTIL TRUST.
 */
#ifndef BACKUP_CORE_S3_LEDGER_H
#define BACKUP_CORE_S3_LEDGER_H

#include "core/s3/answer.h"
#include "pure/base/buf.h"
#include "pure/base/map.h"

/* The numbers stand in the file. */
enum backup_s3_trust {
    BACKUP_S3_FOUND = 0, /* it was in the bucket */
    BACKUP_S3_OWN = 1,   /* this node has written it, or has compared it with its source */
    BACKUP_S3_BAD = 2,   /* it has failed a verification */
};

struct backup_s3_other {
    struct backup_s3_other *next;
    const char *id;
    uint64_t size;
};

struct backup_s3_object {
    const char *key;
    const char *id, *tag; /* NULL: the store uses no version */
    uint64_t size;
    int64_t locked_until; /* 0: no lock is known */
    enum backup_s3_trust trust;

    /* What the listing has shown. The file does not keep it. */
    bool is_listed;                 /* some version has data */
    bool is_present;                /* the used version exists */
    bool is_current;                /* and a new reader would choose it */
    struct backup_s3_other *others; /* all other versions and deletion markers */
};

/* An embedded value. Set `follows` and `point_in_time`; the rest starts zeroed. */
struct backup_s3_ledger {
    bool follows;          /* a reader takes the newest version; the writer keeps the one that it knows */
    int64_t point_in_time; /* later versions do not count; 0: none */
    struct atl_arena arena;
    struct atl_map objects;

    /* The deletion markers and replacements in the listing. */
    uint64_t version_count, change_count;
    int64_t first_change_time;
    struct backup_s3_version previous;
};

void backup_s3_ledger_done(struct backup_s3_ledger *ledger);
/* Adds the lines of a file. It skips damaged ones, because the listing brings their objects back. */
void backup_s3_ledger_read(struct backup_s3_ledger *ledger, const char *text, size_t size);
void backup_s3_ledger_write(const struct backup_s3_ledger *ledger, struct atl_buf *out);
/* Finds one key in the text of a file, by a binary search. Returns NULL if it is missing. */
struct backup_s3_object *backup_s3_ledger_seek(const char *text, size_t size, const char *key,
                                               struct atl_arena *arena);

/* Returns the entry of a key, which may be new. It lives as long as the ledger. */
struct backup_s3_object *backup_s3_ledger_enter(struct backup_s3_ledger *ledger, const char *key);
/* Takes the next version of the listing. A deletion marker hides nothing, because Atoll writes none. */
void backup_s3_ledger_observe(struct backup_s3_ledger *ledger, const struct backup_s3_version *version);
/* Records an upload. */
void backup_s3_ledger_replace(struct backup_s3_ledger *ledger, struct backup_s3_object *object,
                              const struct backup_s3_version *version);
/* Returns the bytes of all versions, which is what the provider bills. */
uint64_t backup_s3_ledger_measure(const struct backup_s3_ledger *ledger, uint64_t *ret_count);

/* True if every reader gets the version that the store uses, and no damage is known. `object` may be NULL. */
bool backup_s3_is_intact(const struct backup_s3_object *object);

#endif
