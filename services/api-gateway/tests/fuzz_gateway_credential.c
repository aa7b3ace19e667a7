/* Cookies, Authorization and list headers with any bytes. */
#include <stdlib.h>
#include <string.h>

#include "core/credential.h"
#include "core/multipart.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    struct atl_http_header headers[] = {{"cookie", text}, {"authorization", text}};
    for (size_t count = 1; count <= ATL_COUNT(headers); count++) {
        struct atl_http_head head = {.headers = headers + 2 - count, .header_count = count};
        struct gateway_credential credential;
        gateway_credential_find(&head, &arena, &credential);
        atl_assert((credential.value != NULL) == (credential.kind != GATEWAY_NO_CREDENTIAL));
        atl_assert(credential.value == NULL || strlen(credential.value) <= GATEWAY_CREDENTIAL_MAX);
    }
    (void)atl_http_list_has(text, "gzip");
    struct gateway_multipart reader;
    if (gateway_multipart_init(&reader, text) == NULL)
        atl_assert(reader.delimiter_size <= GATEWAY_BOUNDARY_MAX + 4);
    atl_arena_done(&arena);
    return 0;
}
