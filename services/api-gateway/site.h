/* Serves everything outside the API: the web page, the manual, /openapi.json and a short text at "/". */
#ifndef GATEWAY_SITE_H
#define GATEWAY_SITE_H

#include <sys/stat.h>

#include "core/static.h"
#include "http/server.h"

/* The files of the web page or of the manual, in memory. */
struct gateway_site_part {
    struct atl_arena arena; /* holds the files */
    struct gateway_static_files files;
    struct stat index; /* of index.html, when the files were read */
    atl_ns check_at;   /* the next time to look for a new index.html */
};

struct gateway_site {
    /* The owner sets these; the texts are borrowed. */
    struct atl_loop *loop;
    const char *node;
    const char *openapi_file; /* NULL or absent: 404 */
    const char *web_folder;   /* NULL or absent: no web page */

    struct atl_http_document openapi; /* read on the first request */
    struct gateway_site_part page, manual;
};

/* Answers a complete request. Reads a part at its first request, and again after its index.html changes. */
void gateway_site_serve(struct gateway_site *site, struct atl_http_request *request);
void gateway_site_done(struct gateway_site *site); /* after atl_http_server_free() */

#endif
