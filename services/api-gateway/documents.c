/* Keeps the files of the web page and the manual in memory, and answers requests outside the API. */
#include "documents.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "io/fs.h"
#include "io/log.h"

constexpr int OPENAPI_MAX = 16 << 20;
constexpr int FILES_MAX = 512;
constexpr int PART_BYTES_MAX = 32 << 20;
constexpr int MANUAL_DEPTH = 3;

static const char text_type[] = "text/plain;charset=UTF-8";

static void read_variant(const struct gateway_documents *documents, struct gateway_documents_part *part,
                         const char *path, const char *suffix, struct gateway_static_variant *variant)
{
    ATL_FREE_AT_EXIT char *name = atl_format("%s%s%s", documents->web_folder, path, suffix);
    struct atl_buf content ATL_BUF_AT_EXIT = {0};
    struct atl_error error = {0};
    size_t space = part->arena.used_bytes < PART_BYTES_MAX ? PART_BYTES_MAX - part->arena.used_bytes : 0;
    enum atl_code code = atl_fs_read(name, space, NULL, &content, &error);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        atl_log(ATL_WARNING, "web-file-unreadable", "%s", error.text);
    if (code != ATL_OK)
        return;
    variant->bytes = atl_arena_copy(&part->arena, content.data, content.length + 1);
    variant->size = content.length;
    variant->etag = gateway_static_etag(content.data, content.length, &part->arena);
}

static void read_file(const struct gateway_documents *documents, struct gateway_documents_part *part,
                      const char *path)
{
    struct gateway_static_file file = {.type = gateway_static_type(path)};
    if (file.type == NULL)
        return;
    file.path = atl_arena_strdup(&part->arena, path);
    if (part->files.count == FILES_MAX) {
        atl_log(ATL_WARNING, "web-file-unreadable", "'%s' has more than %d files; skipping '%s'",
                documents->web_folder, FILES_MAX, file.path);
        return;
    }
    read_variant(documents, part, file.path, "", &file.variants[GATEWAY_PLAIN]);
    read_variant(documents, part, file.path, ".gz", &file.variants[GATEWAY_GZIP]);
    read_variant(documents, part, file.path, ".br", &file.variants[GATEWAY_BROTLI]);
    if (file.variants[GATEWAY_PLAIN].bytes != NULL)
        part->files.items[part->files.count++] = file;
}

/* Reads the folder and `depth` levels below it. A name without a dot may be a folder. */
static void read_folder(const struct gateway_documents *documents, struct gateway_documents_part *part,
                        const char *folder, int depth)
{
    ATL_FREE_AT_EXIT char *location = atl_format("%s%s", documents->web_folder, folder);
    DIR *dir = opendir(location);
    if (dir == NULL)
        return;
    for (const struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, entry->d_name);
        if (strchr(entry->d_name, '.') == NULL && depth > 0)
            read_folder(documents, part, path, depth - 1);
        else if (entry->d_name[0] != '.')
            read_file(documents, part, path);
    }
    (void)closedir(dir);
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
           a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* Keeps the old files while index.html is missing, as it is during a build or an upgrade. */
static void refresh_files(const struct gateway_documents *documents, struct gateway_documents_part *part)
{
    atl_ns now = atl_loop_now(documents->loop);
    if (documents->web_folder == NULL || now < part->check_at)
        return;
    part->check_at = now + ATL_SECOND;
    bool is_manual = part == &documents->manual;
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s%s/index.html", documents->web_folder, is_manual ? "/docs" : "");
    struct stat index;
    if (stat(path, &index) != 0 || is_same_file(&index, &part->index))
        return;
    part->index = index;
    atl_arena_done(&part->arena);
    part->files = (struct gateway_static_files){
        .items = atl_arena_array(&part->arena, struct gateway_static_file, FILES_MAX)};
    if (is_manual) {
        read_folder(documents, part, "/docs", MANUAL_DEPTH);
        return;
    }
    read_folder(documents, part, "", 0);
    read_folder(documents, part, "/assets", 0);
}

static bool serve_file(struct gateway_documents *documents, struct atl_http_request *request)
{
    struct gateway_documents_part *part =
        gateway_static_is_manual(request->head.path) ? &documents->manual : &documents->page;
    struct gateway_static_answer chosen;
    refresh_files(documents, part);
    if (!gateway_static_choose(&part->files, &request->head, &chosen))
        return false;
    struct atl_buf body ATL_BUF_AT_EXIT = {0}; /* a copy, because the answer may outlive the files */
    if (chosen.size > 0)
        atl_buf_add(&body, chosen.bytes, chosen.size);
    atl_http_request_reply(request, &(struct atl_http_answer){.status = chosen.status,
                                                              .type = chosen.type,
                                                              .cache_control = chosen.cache_control,
                                                              .body = &body,
                                                              .is_encoded = true,
                                                              .extra = chosen.headers,
                                                              .extra_count = chosen.header_count});
    return true;
}

static bool serve_openapi(struct gateway_documents *documents, struct atl_http_request *request)
{
    struct atl_buf *text = &documents->openapi.plain;
    if (text->length == 0 &&
        (documents->openapi_file == NULL ||
         atl_fs_read(documents->openapi_file, OPENAPI_MAX - 1, NULL, text, NULL) != ATL_OK))
        return false;
    atl_http_request_reply(request, &(struct atl_http_answer){.status = 200,
                                                              .type = "application/json;charset=UTF-8",
                                                              .document = &documents->openapi});
    return true;
}

static void reply_text(struct atl_http_request *request, int status, const char *text)
{
    struct atl_buf body ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&body, text);
    atl_http_request_reply(request,
                           &(struct atl_http_answer){.status = status, .type = text_type, .body = &body});
}

void gateway_documents_serve(struct gateway_documents *documents, struct atl_http_request *request)
{
    const struct atl_http_head *head = &request->head;
    if (strcmp(head->method, "GET") != 0 && strcmp(head->method, "HEAD") != 0) {
        reply_text(request, 501, "method not implemented\n");
        return;
    }
    if (strcmp(head->path, "/openapi.json") == 0 ? serve_openapi(documents, request)
                                                 : serve_file(documents, request))
        return;
    if (strcmp(head->path, "/") != 0) {
        reply_text(request, 404, "no such file\n");
        return;
    }
    reply_text(
        request, 200,
        atl_arena_format(&request->arena,
                         "Atoll on node %s.\n\nThe API is at /api2/json, its description at /openapi.json.\n",
                         documents->node));
}

void gateway_documents_done(struct gateway_documents *documents)
{
    atl_buf_done(&documents->openapi.plain);
    atl_buf_done(&documents->openapi.packed);
    atl_arena_done(&documents->page.arena);
    atl_arena_done(&documents->manual.arena);
}
