/* Serves everything outside the API: the web page, the manual, /openapi.json and a short text at "/". */
#ifndef GATEWAY_DOCUMENTS_H
#define GATEWAY_DOCUMENTS_H

#include <sys/stat.h>

#include "core/static.h"
#include "http/server.h"

/* The files of the web page or of the manual, in memory. */
struct gateway_documents_part {
    struct atl_arena arena; /* holds the files */
    struct gateway_static_files files;
    struct stat index; /* of index.html, when the files were read */
    atl_ns check_at;   /* the next time to look for a new index.html */
};

struct gateway_documents {
    /* The owner sets these; the texts are borrowed. */
    struct atl_loop *loop;
    const char *node;
    const char *openapi_file; /* NULL or absent: 404 */
    const char *web_folder;   /* NULL or absent: no web page */

    struct atl_http_document openapi; /* read on the first request */
    struct gateway_documents_part page, manual;
};

/* Answers a complete request. Reads a part at its first request, and again after its index.html changes. */
void gateway_documents_serve(struct gateway_documents *documents, struct atl_http_request *request);
void gateway_documents_done(struct gateway_documents *documents); /* after atl_http_server_free() */

#endif
