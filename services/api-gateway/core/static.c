/* Maps a request for the web page to bytes, status and headers. */
#include "core/static.h"

#include <inttypes.h>
#include <string.h>

#include "pure/base/fnv.h"
#include "pure/base/text.h"

#define ASSETS "/assets/"
#define MANUAL "/docs"
#define POLICY                                                                                               \
    "default-src 'none'; script-src 'self'; img-src 'self' data: blob:; font-src 'self'; "                   \
    "connect-src 'self'; frame-src 'self'; form-action 'self'; base-uri 'none'; "

static const char page_policy[] = POLICY "style-src 'self'; frame-ancestors 'none'";
/* xterm.js writes <style> elements, and the page shows the console in a frame. */
static const char console_policy[] = POLICY "style-src 'self' 'unsafe-inline'; frame-ancestors 'self'";

static const char *const encoding_names[] = {[GATEWAY_BROTLI] = "br", [GATEWAY_GZIP] = "gzip"};

const char *gateway_static_type(const char *name)
{
    static const struct {
        const char *extension;
        const char *type;
    } types[] = {
        {".html", "text/html;charset=UTF-8"},
        {".js", "text/javascript;charset=UTF-8"},
        {".css", "text/css;charset=UTF-8"},
        {".json", "application/json;charset=UTF-8"},
        {".txt", "text/plain;charset=UTF-8"},
        {".svg", "image/svg+xml"},
        {".png", "image/png"},
    };
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; i < ATL_COUNT(types) && extension != NULL; i++)
        if (strcmp(extension, types[i].extension) == 0)
            return types[i].type;
    return NULL;
}

const char *gateway_static_etag(const char *bytes, size_t size, struct atl_arena *arena)
{
    return atl_arena_format(arena, "\"%016" PRIx64 "\"", atl_fnv64(ATL_FNV64_INIT, bytes, size));
}

static bool is_asset(const char *path)
{
    return atl_text_begins(path, ASSETS);
}

bool gateway_static_is_manual(const char *path)
{
    return strcmp(path, MANUAL) == 0 || strncmp(path, MANUAL "/", strlen(MANUAL "/")) == 0;
}

static const struct gateway_static_file *find_file(const struct gateway_static_files *files,
                                                   const char *start, const char *end)
{
    size_t length = strlen(start);
    for (size_t i = 0; i < files->count; i++)
        if (strncmp(files->items[i].path, start, length) == 0 &&
            strcmp(files->items[i].path + length, end) == 0)
            return &files->items[i];
    return NULL;
}

static const struct gateway_static_file *choose_file(const struct gateway_static_files *files,
                                                     const struct atl_http_head *head)
{
    const struct gateway_static_file *file = find_file(files, head->path, "");
    if (file != NULL || is_asset(head->path))
        return file;
    if (gateway_static_is_manual(head->path))
        return head->path[strlen(head->path) - 1] == '/' ? find_file(files, head->path, "index.html") : NULL;
    return atl_http_list_has(atl_http_head_find(head, "accept"), "text/html")
               ? find_file(files, "/index.html", "")
               : NULL;
}

static enum gateway_encoding choose_encoding(const struct gateway_static_file *file, const char *accepted)
{
    for (enum gateway_encoding encoding = GATEWAY_BROTLI; encoding < GATEWAY_PLAIN; encoding++)
        if (file->variants[encoding].bytes != NULL && atl_http_list_has(accepted, encoding_names[encoding]))
            return encoding;
    return GATEWAY_PLAIN;
}

/* The quotes delimit the tag, so a search also finds it in a list and behind "W/". */
static bool is_cached(const struct atl_http_head *head, const char *etag)
{
    const char *known = atl_http_head_find(head, "if-none-match");
    return known != NULL && (strcmp(known, "*") == 0 || strstr(known, etag) != NULL);
}

static void add_header(struct gateway_static_answer *answer, const char *name, const char *value)
{
    atl_assert(answer->header_count < GATEWAY_STATIC_HEADERS_MAX);
    answer->headers[answer->header_count++] = (struct atl_http_header){.name = name, .value = value};
}

bool gateway_static_choose(const struct gateway_static_files *files, const struct atl_http_head *head,
                           struct gateway_static_answer *ret_answer)
{
    if (strcmp(head->path, MANUAL) == 0) { /* the manual's links are relative to its folder */
        *ret_answer = (struct gateway_static_answer){.status = 301, .cache_control = "no-cache"};
        add_header(ret_answer, "location", MANUAL "/");
        return true;
    }
    const struct gateway_static_file *file = choose_file(files, head);
    if (file == NULL)
        return false;
    enum gateway_encoding encoding = choose_encoding(file, atl_http_head_find(head, "accept-encoding"));
    const struct gateway_static_variant *variant = &file->variants[encoding];
    struct gateway_static_answer answer = {
        .status = 304, .cache_control = is_asset(file->path) ? "max-age=31536000, immutable" : "no-cache"};
    if (!is_cached(head, variant->etag)) {
        answer.status = 200;
        answer.type = file->type;
        answer.bytes = variant->bytes;
        answer.size = variant->size;
        if (encoding != GATEWAY_PLAIN)
            add_header(&answer, "content-encoding", encoding_names[encoding]);
    }
    add_header(&answer, "etag", variant->etag);
    add_header(&answer, "vary", is_asset(file->path) ? "Accept-Encoding" : "Accept, Accept-Encoding");
    add_header(&answer, "content-security-policy",
               strcmp(file->path, "/console.html") == 0 ? console_policy : page_policy);
    add_header(&answer, "x-content-type-options", "nosniff");
    add_header(&answer, "referrer-policy", "no-referrer");
    add_header(&answer, "cross-origin-opener-policy", "same-origin");
    *ret_answer = answer;
    return true;
}
