/* Turns a request to S3 into a URL and headers with a signature of version 4. */
#ifndef BACKUP_CORE_S3_SIGN_H
#define BACKUP_CORE_S3_SIGN_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "pure/base/arena.h"

constexpr int BACKUP_S3_PAIRS_MAX = 6;

struct backup_s3_pair {
    const char *name;
    const char *value; /* not escaped; NULL leaves the pair out */
};

struct backup_s3_request {
    const char *method;
    const char *bucket;                                 /* NULL: the provider itself */
    const char *key;                                    /* NULL: the bucket itself */
    struct backup_s3_pair query[BACKUP_S3_PAIRS_MAX];   /* in any order */
    struct backup_s3_pair headers[BACKUP_S3_PAIRS_MAX]; /* in any order, with names in lower case */
    const char *body;                                   /* NULL: none */
    size_t body_size;
    const uint8_t *body_sha256; /* NULL: not computed yet */
};

struct backup_s3_signed {
    const char *url;
    const char *headers[BACKUP_S3_PAIRS_MAX + 6]; /* whole lines, ended by NULL */
};

/* The account has passed backup_s3_check_endpoint(). All texts of the result live in the arena. */
struct backup_s3_signed backup_s3_sign(const Atoll__Datastore__V1__Account *account,
                                       const struct backup_s3_request *request, int64_t now,
                                       struct atl_arena *arena);

/* Returns the host for a bucket (may be NULL), without the port. An IPv6 address has brackets. */
const char *backup_s3_host(const Atoll__Datastore__V1__Endpoint *endpoint, const char *bucket,
                           struct atl_arena *arena);

/* The MD5 of a body, as the header Content-MD5 and as most entity tags have it. */
const char *backup_s3_md5_base64(const char *bytes, size_t size, struct atl_arena *arena);
const char *backup_s3_md5_hex(const char *bytes, size_t size, struct atl_arena *arena);

#endif
