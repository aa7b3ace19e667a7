/*
 * The HTTP client. One policy says whom it trusts, how it connects, and how much it accepts.
 *
 * Calls block, so they belong in task workers and helper programs. One thread at a time uses a client. It
 * keeps its connections open, and follows no redirect. The first client of a process loads libcurl.
 */
#ifndef ATL_HTTP_CLIENT_H
#define ATL_HTTP_CLIENT_H

#include <stdatomic.h>
#include <sys/types.h>

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/formats/ip.h"

/* Each call needs `total` or `silence`. Otherwise 0 means no limit, or the default that is named. */
struct atl_http_limits {
    size_t answer_bytes; /* of a body that the client collects; 0: 1 MiB */
    atl_ns connect;
    atl_ns total;
    atl_ns silence; /* without a byte in either direction; whole seconds */
};

/* All zero: only https, trust in the system's authorities, no proxy, any address. */
struct atl_http_policy {
    /* Trust. The first of these four that is set decides. */
    const char *fingerprint; /* SHA-256 of the only certificate to trust, as AA:BB:... */
    bool trusts_anyone;
    const char *own_authority; /* PEM text of an authority that signs only this server, under any name */
    const char *authorities;   /* a PEM file, or a folder of them */
    bool allows_plain_http;

    /* The proxy. */
    const char *proxy;       /* a URL */
    bool tries_direct_first; /* use the proxy only for https, and only once a direct connection has failed */
    bool takes_proxy_from_shell; /* for commands: https_proxy and no_proxy of the environment */

    /*
     * Allowed addresses. The check gets each address just before the client connects to it, so no name can
     * lead around it. With a proxy, that is the proxy's address.
     */
    enum atl_code (*check_address)(const struct atl_ip *address, void *user, struct atl_error *err);
    void *user;
    /* With a proxy, check the server instead. A name that the node cannot resolve is left to the proxy. */
    bool checks_behind_proxy;

    struct atl_http_limits limits;
    const atomic_bool *cancel; /* another thread may set it to end a call */

    const char *agent; /* User-Agent; NULL: none */
    bool keeps_cookies;
    bool avoids_http2;
};

struct atl_http_client;

/* Copies the policy and its texts; borrows `user` and `cancel`. Does not connect. */
struct atl_http_client *atl_http_client_new(const struct atl_http_policy *policy);
void atl_http_client_free(struct atl_http_client **client);
#define ATL_HTTP_CLIENT_AT_EXIT ATL_CLEANUP(atl_http_client_free)

/* The answer of a server. The client owns it, and it is valid until the next call. */
struct atl_http_reply {
    long status;    /* 0: there was no answer */
    int64_t length; /* that the server has announced for the body; -1: unknown */
    struct atl_buf head;
    struct atl_buf body;       /* its data is never NULL */
    char reason[ATL_TEXT_MAX]; /* of the status line; HTTP/2 has none */
    char detail[ATL_TEXT_MAX]; /* of a failure; unlike the error, it may quote the server */
};

/* A form that ends with a file (multipart/form-data). */
struct atl_http_upload {
    const char *const *fields; /* name, value, name, value, ..., NULL */
    const char *field;         /* that holds the file */
    const char *path;
    const char *filename;
    void (*progress)(uint64_t sent_bytes, void *user);
};

struct atl_http_call {
    const char *method; /* NULL: POST with a body or an upload, otherwise GET */
    const char *url;
    const char *const *headers; /* whole lines, ended by NULL; may be NULL */
    const char *body;           /* NULL: none */
    size_t body_size;           /* 0: the body is a text */
    const struct atl_http_upload *upload;
    /* Instead of `body`: supplies body_size bytes, piece by piece. A result below 1 ends the call. */
    ssize_t (*produce)(void *bytes, size_t size, void *user);
    bool accepts_gzip;
    const struct atl_http_limits *limits; /* NULL: those of the policy */
    /* Gets the pieces of the body, whatever the status is. An error ends the call. NULL: collect the body. */
    enum atl_code (*consume)(const void *bytes, size_t size, void *user, struct atl_error *err);
    void *user; /* for produce, consume and progress */
};

/*
 * Sends a request. Any status is a success. The text of an error is a short cause that names no server.
 * Errors: ATL_E_UNAUTHENTICATED the certificate is not trusted, and nothing was sent; ATL_E_INVALID the URL,
 * its scheme or a header; ATL_E_LIMIT the answer is too large; ATL_E_DEADLINE; ATL_E_CANCELLED;
 * ATL_E_UNAVAILABLE any other failure; those of check_address and consume.
 */
enum atl_code atl_http_send(struct atl_http_client *client, const struct atl_http_call *call,
                            struct atl_error *err);

/* These three describe the last call, also after a failure and during consume. All results are borrowed. */
const struct atl_http_reply *atl_http_client_reply(const struct atl_http_client *client);
/* Returns the first header of that name, or NULL. The next use of the client ends its life. */
const char *atl_http_client_header(const struct atl_http_client *client, const char *name);
/* Returns the IP address of this end or of the other one, or "". */
const char *atl_http_client_address(const struct atl_http_client *client, bool is_own);

/* Returns the fingerprint of the certificate that a server has last shown, or "". */
const char *atl_http_client_fingerprint(const struct atl_http_client *client);
void atl_http_client_forget_cookies(struct atl_http_client *client);

/* Resolves the location of a redirect against the URL of its request. Returns NULL if either is invalid. */
char *atl_http_resolve_url(const char *base, const char *location, struct atl_arena *arena);

/* --- a connection for another protocol, such as a WebSocket --- */

/* Connects to the URL's server, and sends nothing. ret_fd is for poll(). Errors: as atl_http_send(). */
enum atl_code atl_http_connect(struct atl_http_client *client, const char *url, int *ret_fd,
                               struct atl_error *err);
/* These two never block. They return the number of bytes, which may be 0, or -1 at the connection's end. */
ssize_t atl_http_write(struct atl_http_client *client, const void *bytes, size_t size);
ssize_t atl_http_read(struct atl_http_client *client, void *bytes, size_t size);

/* --- mail, under the same policy --- */

struct atl_http_mail {
    const char *url; /* smtp:// or smtps:// */
    bool needs_tls;  /* STARTTLS */
    const char *username, *password;
    const char *sender;
    const char *const *recipients; /* ended by NULL; it is enough that the server accepts one */
    const char *text;
};
/* Errors: as atl_http_send(). */
enum atl_code atl_http_send_mail(struct atl_http_client *client, const struct atl_http_mail *mail,
                                 struct atl_error *err);

#endif
