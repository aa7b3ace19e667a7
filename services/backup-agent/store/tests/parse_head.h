/* Reads the head of a request from its text, as the server does. */
#ifndef BACKUP_STORE_TESTS_PARSE_HEAD_H
#define BACKUP_STORE_TESTS_PARSE_HEAD_H

#include "core/store/request.h"
#include "http/core/h1.h"

static inline enum atl_code parse_head(struct backup_request *request, const char *text, size_t length)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_http_h1_scan scan = {0};
    struct atl_http_head head;
    size_t size = 0;
    if (atl_http_h1_find_end(&scan, text, length, &size) != NULL || size == 0)
        return ATL_E_INVALID;
    const struct atl_http_fault *fault = atl_http_h1_parse(text, size, &arena, &head);
    if (fault != NULL && fault != &atl_http_no_host)
        return ATL_E_INVALID;
    return backup_request_read_head(request, &head, NULL);
}

#endif
