/* Sends one request from a process without privileges, and blocks. */
#ifndef NODE_PROGRAM_HTTP_H
#define NODE_PROGRAM_HTTP_H

#include "atoll/node/v1/periodic.pb-c.h"
#include "program/host.h"

struct node_request {
    const char *method;
    const char *url;
    const char *const *headers; /* whole lines; NULL-terminated, or NULL */
    const char *body;           /* or NULL */
    const char *proxy;          /* or NULL */
    bool is_restricted;         /* refuse loopback and link-local addresses */
};

struct node_response {
    long status;
    char *body;
    char *headers;
};

/*
 * Sends the request. It follows no redirect, and every HTTP status counts as success.
 * Errors: ATL_E_UNAVAILABLE; the text never has the URL's path.
 */
enum atl_code node_send_http(struct atl_oneshot *call, const struct node_request *request,
                             struct node_response *ret_response, struct atl_error *err);
/* Returns the value of a header, or NULL. */
char *node_find_header(struct atl_oneshot *call, const struct node_response *response, const char *name);
/* The transfer borrows the texts of the request. */
Atoll__Node__V1__Transfer *node_new_transfer(const struct node_request *request, struct atl_arena *arena);
/* Like node_send_http(), but also for a mail, and in any thread. */
enum atl_code node_run_transfer(const Atoll__Node__V1__Transfer *transfer, struct atl_arena *arena,
                                struct node_response *ret_response, struct atl_error *err);
/* The main function of the unprivileged process. Returns false if it has written no result. */
bool node_transfer_main(void);

#endif
