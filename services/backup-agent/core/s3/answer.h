/* Reads the answers of a provider, and decides about retries. All texts live in the arena or in the XML tree.
 */
#ifndef BACKUP_CORE_S3_ANSWER_H
#define BACKUP_CORE_S3_ANSWER_H

#include "pure/base/error.h"
#include "pure/formats/xml.h"

/* The id of a version in a bucket that keeps none, and an entity tag that is unknown. */
#define BACKUP_S3_NONE "-"

/* One version of an object. */
struct backup_s3_version {
    const char *key;
    const char *id, *tag; /* words, see backup_s3_word() */
    uint64_t size;
    int64_t time;
    bool is_marker; /* it only records a deletion */
};

struct backup_s3_page {
    struct backup_s3_version *items; /* the versions of one key come newest first */
    size_t count, capacity;
    const char *next;    /* the key marker or the continuation token; NULL on the last page */
    const char *next_id; /* the version marker, or NULL */
};

/* Reads a page of ListObjectVersions or of ListObjectsV2. `top` may be NULL. Errors: IO. */
enum atl_code backup_s3_read_page(const struct atl_xml *top, bool has_versions, struct atl_arena *arena,
                                  struct backup_s3_page *ret_page, struct atl_error *err);

/* Returns an id or a tag without its quotes and with percent escapes. NULL and "" give BACKUP_S3_NONE. */
const char *backup_s3_word(const char *text, struct atl_arena *arena);

/* Reads a time such as 2026-01-31T11:00:00.250Z, and drops the fraction. */
[[nodiscard]] bool backup_s3_read_time(const char *text, int64_t *ret_time);

/*
 * Turns an answer that is no success into an error. `top` may be NULL. Returns LIMIT slow down; UNAVAILABLE
 * try again; ABSENT no such object, version or lock; EXISTS the condition has failed; UNIMPLEMENTED; DENIED
 * any other refusal; IO.
 */
enum atl_code backup_s3_read_failure(long status, const struct atl_xml *top, struct atl_arena *arena,
                                     struct atl_error *err);

/* A provider also refuses the time of a request that was delayed. difference_s: its clock minus this node's.
 */
bool backup_s3_blames_clock(const struct atl_xml *top, int64_t difference_s, struct atl_arena *arena);

/* The failures of one request. Starts zeroed, except for `tries_max`. */
struct backup_s3_retry {
    unsigned int tries_max; /* a "slow down" counts half */
    unsigned int half_tries;
    atl_ns pause;
};

/* Returns the pause before the next try, or 0 to give up. `retry_after` is that header, or NULL. */
atl_ns backup_s3_next_pause(struct backup_s3_retry *retry, enum atl_code code, const char *retry_after,
                            uint8_t random);

#endif
