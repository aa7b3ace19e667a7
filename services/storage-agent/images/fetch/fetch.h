/* Shared declarations of atoll-fetch. All functions block. */
#ifndef STORAGE_IMAGES_FETCH_FETCH_H
#define STORAGE_IMAGES_FETCH_FETCH_H

#include <openssl/evp.h>

#include "atoll/image/v1/work.pb-c.h"
#include "http/client.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int STORAGE_FETCH_OUTPUT_FD = 3;

struct storage_fetch {
    const Atoll__Image__V1__Fetch *job;
    struct atl_arena arena;
    Atoll__Image__V1__FetchEvent result;
    struct atl_http_client *client;
    atl_ns reported_at;
};

/* --- events for the agent (main.c) --- */

ATL_PRINTF(2, 3) void storage_fetch_log(struct storage_fetch *fetch, const char *format, ...);
/* Reports at most five times a second. total_bytes 0: unknown. */
void storage_fetch_progress(struct storage_fetch *fetch, uint64_t done_bytes, uint64_t total_bytes);

/* --- one request (http.c) --- */

/* Returns a client that follows the policy of the job. */
struct atl_http_client *storage_fetch_open_client(struct storage_fetch *fetch);

/* The texts live in the arena. A header that the server did not send is NULL. */
struct storage_response {
    const char *url; /* after the redirects */
    long status;
    int64_t length; /* of the body; -1: unknown */
    const char *type, *disposition, *range, *challenge, *link;
    const char *validator; /* a strong ETag, or else Last-Modified */
    bool is_cut;           /* the connection failed, so another attempt may succeed */
};

/* The credentials for one server. A redirect to another one does not get them. */
struct storage_login {
    const char *authorization; /* the value of that header, or NULL */
    /* Answers the challenge of a 401 by setting `authorization`. May be NULL. */
    enum atl_code (*renew)(struct storage_login *login, const char *challenge, struct atl_error *err);
    void *user;
};

struct storage_request {
    const char *url;
    const char *accept;   /* this and the next two may be NULL */
    const char *range;    /* "100-" */
    const char *if_range; /* a validator */
    struct storage_login *login;
    bool is_head;
    bool may_be_compressed;
    bool may_leave_tls; /* follow a redirect from https to http */
    /* Gets the body of a successful response. NULL: only the headers are read. An error ends the request. */
    enum atl_code (*consume)(const struct storage_response *response, const void *bytes, size_t size,
                             void *user, struct atl_error *err);
    void *user;
};

/*
 * Follows redirects, and connects only to addresses that the policy allows. Also fills the response after an
 * error. Errors: ATL_E_DENIED by the policy; ATL_E_IO, also for a status other than 2xx.
 */
enum atl_code storage_fetch_request(struct storage_fetch *fetch, const struct storage_request *request,
                                    struct storage_response *ret_response, struct atl_error *err);
/* The same for a body that is read into memory. Errors: also ATL_E_LIMIT. */
enum atl_code storage_fetch_text(struct storage_fetch *fetch, struct storage_request request,
                                 size_t max_bytes, struct atl_buf *text,
                                 struct storage_response *ret_response, struct atl_error *err);

/* --- a large body (transfer.c) --- */

struct storage_download {
    struct storage_request request; /* its URL, login and may_leave_tls */
    const EVP_MD *algorithm;        /* NULL: no checksum */
    bool has_size;
    uint64_t size_bytes;
    uint64_t done_before, total_bytes; /* for the progress of several downloads; 0: this is the only one */
    enum atl_code (*write)(const void *bytes, size_t size, void *user, struct atl_error *err);
    /* Discards all bytes, because the server sends the file again. NULL: the content cannot have changed. */
    enum atl_code (*restart)(void *user, struct atl_error *err);
    void *user;
};

/*
 * Downloads the body, and resumes after a broken connection. ret_checksum is hexadecimal, in the arena.
 * Errors: those of a request; ATL_E_LIMIT it does not fit on the storage.
 */
enum atl_code storage_fetch_transfer(struct storage_fetch *fetch, const struct storage_download *download,
                                     const char **ret_checksum, struct atl_error *err);
/* Errors: ATL_E_LIMIT. */
enum atl_code storage_fetch_check_space(const struct storage_fetch *fetch, uint64_t size_bytes,
                                        struct atl_error *err);
char *storage_fetch_hex(struct storage_fetch *fetch, const uint8_t *bytes, size_t size);

/* --- the verbs; see Fetch in work.proto --- */

typedef enum atl_code storage_fetch_verb_fn(struct storage_fetch *fetch, struct atl_error *err);
storage_fetch_verb_fn storage_fetch_probe, storage_fetch_file, storage_fetch_index; /* file.c */
storage_fetch_verb_fn storage_fetch_tags, storage_fetch_digest, storage_fetch_pull; /* registry.c */

#endif
