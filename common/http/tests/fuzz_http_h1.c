/* Any HTTP/1.1 head, split anywhere, is parsed or rejected. A parsed head contains no control bytes. */
#include <stdlib.h>
#include <string.h>

#include "http/core/address.h"
#include "http/core/h1.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct atl_http_head *head)
{
    atl_assert(head->method[0] != '\0');
    atl_assert(head->path[0] == '/' || strcmp(head->path, "*") == 0);
    atl_assert(head->header_count <= ATL_HTTP_HEADERS_MAX);
    for (size_t i = 0; i < head->header_count; i++) {
        atl_assert(strpbrk(head->headers[i].value, "\r\n") == NULL);
        atl_assert(strpbrk(head->headers[i].name, "\r\n :ABC") == NULL);
    }
    static const struct atl_http_proxies everybody = {.count = 1}; /* ::/0 */
    (void)atl_http_proxies_client(&everybody, &everybody.networks[0].address, head);
    ATL_BUF_AT_EXIT struct atl_buf redirect = {0};
    atl_http_h1_redirect(head, &redirect);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *bytes = (const char *)data;
    struct atl_http_h1_scan scan = {0};
    size_t head_size = 0;
    const struct atl_http_fault *fault = NULL;
    size_t step = size > 0 ? 1U + data[size - 1] % 16U : 1;
    for (size_t length = 0; length < size && fault == NULL && head_size == 0;) {
        length = length + step < size ? length + step : size;
        fault = atl_http_h1_find_end(&scan, bytes, length, &head_size);
        atl_assert(head_size <= length);
    }
    if (fault != NULL || head_size == 0)
        return 0;
    struct atl_arena arena = {0};
    struct atl_http_head head;
    if (atl_http_h1_parse(bytes, head_size, &arena, &head) == NULL)
        check(&head);
    atl_arena_done(&arena);
    return 0;
}
