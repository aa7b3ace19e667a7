/* Keeps the server supplied with a certificate: loads the files when they change, and falls back to the last
 * good pair when they cannot be used. */
#ifndef GATEWAY_CERT_WATCH_H
#define GATEWAY_CERT_WATCH_H

#include "http/server.h"

/* The caller fills in the first five members, which are borrowed, and zeroes the rest. */
struct gateway_cert_watch {
    struct atl_loop *loop;
    struct atl_http_server *http;
    const char *cert_file;
    const char *key_file;
    const char *last_good_file;
    struct atl_timer *timer;
    uint64_t stamp; /* hash of both files' attributes at the last check */
    int tries_left;
};

/* Errors: ATL_E_IO neither the files nor the last good pair can be used. */
enum atl_code gateway_cert_watch_init(struct gateway_cert_watch *watch, struct atl_error *err);
void gateway_cert_watch_done(struct gateway_cert_watch *watch);

#endif
