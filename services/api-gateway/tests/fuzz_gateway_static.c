/* Requests for the web page with any path and any headers. The input has one line for each. */
#include <string.h>

#include "core/static.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct gateway_static_file page[] = {
    {"/index.html", "text/html", {[GATEWAY_PLAIN] = {"index", 5, "\"1\""}}},
    {"/assets/a.js", "text/javascript", {{"br", 2, "\"2\""}, {"gzip", 4, "\"3\""}, {"plain", 5, "\"4\""}}},
    {"/docs/index.html", "text/html", {[GATEWAY_PLAIN] = {"manual", 6, "\"5\""}}},
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    char *rest = atl_arena_strndup(&arena, (const char *)data, size);
    struct atl_http_header headers[] = {{"accept", ""}, {"accept-encoding", ""}, {"if-none-match", ""}};
    struct atl_http_head head = {.path = strsep(&rest, "\n"), .headers = headers};
    while (rest != NULL && head.header_count < ATL_COUNT(headers))
        headers[head.header_count++].value = strsep(&rest, "\n");
    (void)gateway_static_type(head.path);
    const struct gateway_static_files files = {page, ATL_COUNT(page)};
    struct gateway_static_answer answer;
    if (!gateway_static_choose(&files, &head, &answer))
        return 0;
    atl_assert((answer.status != 200) == (answer.size == 0));
    atl_assert(strncmp(head.path, "/assets/", 8) != 0 || strcmp(head.path, page[1].path) == 0);
    return 0;
}
