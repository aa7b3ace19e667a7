/* The verbs for OCI registries: the tags of a repository, and an image as an archive in the OCI layout. */
#include <archive.h>
#include <archive_entry.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <string.h>

#include "atoll/image/v1/download.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "core/images/registry.h"
#include "core/images/url.h"
#include "images/fetch/fetch.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "pure/formats/utf8.h"

constexpr int TOKEN_MAX = 1 << 20;
constexpr int TAG_PAGE_MAX = 8 << 20;
constexpr int TAGS_MAX = 50000;
constexpr int TAG_PAGES_MAX = 1000;
constexpr int TAG_MAX = 128;
constexpr int NESTING_MAX = 3;
constexpr int PREFIX_LENGTH = 7; /* of "sha256:" */

static const char manifest_types[] =
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.docker.distribution.manifest.v2+json";

struct registry {
    struct storage_fetch *fetch;
    struct storage_reference reference;
    struct storage_login login;
    struct archive *out;
};

/* --- login --- */

static const char *basic_login(struct storage_fetch *fetch)
{
    if (fetch->job->username == NULL)
        return NULL;
    const char *pair = atl_arena_format(&fetch->arena, "%s:%s", fetch->job->username, fetch->job->password);
    unsigned char *encoded = atl_arena_alloc(&fetch->arena, 2 * strlen(pair) + 4);
    (void)EVP_EncodeBlock(encoded, (const unsigned char *)pair, (int)strlen(pair));
    return atl_arena_format(&fetch->arena, "Basic %s", encoded);
}

static const char *token_url(const struct registry *registry, const char *realm, const char *service)
{
    struct atl_arena *arena = &registry->fetch->arena;
    const struct atl_param params[] = {
        {"scope", atl_arena_format(arena, "repository:%s:pull", registry->reference.name)},
        {"service", service}};
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    atl_form_encode(params, service != NULL ? 2 : 1, &query);
    return atl_arena_format(arena, "%s%c%s", realm, strchr(realm, '?') != NULL ? '&' : '?', query.data);
}

/* A token may expire during a long download. The next request then comes here again. */
static enum atl_code answer_challenge(struct storage_login *login, const char *challenge,
                                      struct atl_error *err)
{
    const struct registry *registry = login->user;
    struct storage_fetch *fetch = registry->fetch;
    struct storage_login account = {.authorization = basic_login(fetch)};
    const char *realm = storage_header_parameter(challenge, "realm", &fetch->arena);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct storage_response response;
    if (strncasecmp(challenge, "Bearer ", strlen("Bearer ")) != 0) {
        login->authorization = account.authorization;
        return ATL_OK;
    }
    if (realm == NULL || !atl_text_begins(realm, "https://"))
        return atl_fail(err, ATL_E_IO, NULL, "the registry names no token server with TLS");
    const char *url =
        token_url(registry, realm, storage_header_parameter(challenge, "service", &fetch->arena));
    ATL_TRY(storage_fetch_text(fetch, (struct storage_request){.url = url, .login = &account}, TOKEN_MAX,
                               &text, &response, err));
    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(text.data, text.length);
    const char *token = atl_json_text(answer, "token");
    if (token[0] == '\0')
        token = atl_json_text(answer, "access_token");
    if (token[0] == '\0')
        return atl_fail(err, ATL_E_IO, NULL, "the token server of the registry sent no token");
    login->authorization = atl_arena_format(&fetch->arena, "Bearer %s", token);
    return ATL_OK;
}

static enum atl_code open_registry(struct storage_fetch *fetch, struct registry *registry,
                                   struct atl_error *err)
{
    *registry = (struct registry){.fetch = fetch, .login = {.renew = answer_challenge, .user = registry}};
    return storage_reference_parse(fetch->job->reference, "reference", &fetch->arena, &registry->reference,
                                   err);
}

static const char *url_of(const struct registry *registry, const char *collection, const char *item)
{
    return atl_arena_format(&registry->fetch->arena, "https://%s/v2/%s/%s/%s", registry->reference.host,
                            registry->reference.name, collection, item);
}

/* Registries answer alike for a repository that is missing and for one that is private. */
static enum atl_code read_document(struct registry *registry, const char *url, size_t max_bytes,
                                   struct atl_buf *text, struct storage_response *ret_response,
                                   struct atl_error *err)
{
    const Atoll__Image__V1__Fetch *job = registry->fetch->job;
    const struct storage_request request = {.url = url,
                                            .accept =
                                                strstr(url, "/manifests/") != NULL ? manifest_types : NULL,
                                            .login = &registry->login};
    enum atl_code code = storage_fetch_text(registry->fetch, request, max_bytes, text, ret_response, err);
    const bool is_refused = ret_response->status == 401 || ret_response->status == 403;
    if (code == ATL_E_IO && ret_response->status == 404)
        return atl_fail(err, ATL_E_IO, NULL, "the registry has no image '%s'", job->reference);
    if (code == ATL_E_IO && is_refused && job->username != NULL)
        return atl_fail(
            err, ATL_E_IO, NULL,
            "the registry refuses user '%s': the password is wrong, or the user may not read '%s'",
            job->username, job->reference);
    if (code == ATL_E_IO && is_refused && registry->login.authorization != NULL)
        return atl_fail(err, ATL_E_IO, NULL,
                        "'%s' does not exist, or it is private and needs a username and a password",
                        job->reference);
    if (code == ATL_E_IO && is_refused)
        return atl_fail(err, ATL_E_IO, NULL, "the registry needs a username and a password: %s",
                        atl_arena_strdup(&registry->fetch->arena, err->text));
    return code;
}

/* --- tags --- */

/* Link: </v2/NAME/tags/list?last=b&n=2>; rel="next". Only the query is used, so the next page has the same
 * server. */
static const char *next_page(const struct registry *registry, const char *link)
{
    const char *query = link != NULL && strstr(link, "next") != NULL ? strchr(link, '?') : NULL;
    if (query == NULL)
        return NULL;
    return url_of(registry, "tags",
                  atl_arena_format(&registry->fetch->arena, "list%.*s", (int)strcspn(query, ">"), query));
}

static enum atl_code add_tags(struct storage_fetch *fetch, const struct atl_buf *text, size_t *capacity,
                              struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *page = atl_json_parse(text->data, text->length);
    json_object *tags = atl_json_member(page, "tags", json_type_array);
    if (page == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the registry sent a list of tags that is not JSON");
    if (atl_json_length(tags) > TAGS_MAX - fetch->result.tags->n_tag)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the repository has more than %d tags", TAGS_MAX);
    for (size_t i = 0; i < atl_json_length(tags); i++) {
        const char *tag = json_object_get_string(json_object_array_get_idx(tags, i));
        if (tag != NULL && strlen(tag) <= TAG_MAX && atl_utf8_valid(tag, strlen(tag)))
            pb_image_tags_add_tag(fetch->result.tags, &fetch->arena, capacity,
                                  atl_arena_strdup(&fetch->arena, tag));
    }
    return ATL_OK;
}

enum atl_code storage_fetch_tags(struct storage_fetch *fetch, struct atl_error *err)
{
    struct registry registry;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    size_t capacity = 0;
    enum atl_code code = open_registry(fetch, &registry, err);
    const char *url = code == ATL_OK ? url_of(&registry, "tags", "list") : NULL;
    fetch->result.tags = pb_image_tags_new(&fetch->arena);
    for (int pages = 0; code == ATL_OK && url != NULL; pages++) {
        struct storage_response response;
        if (pages == TAG_PAGES_MAX)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the list of tags has more than %d pages", TAG_PAGES_MAX);
        code = read_document(&registry, url, TAG_PAGE_MAX, &text, &response, err);
        if (code == ATL_OK)
            code = add_tags(fetch, &text, &capacity, err);
        url = next_page(&registry, response.link);
    }
    return code;
}

/* --- the archive --- */

static enum atl_code fail_archive(const struct registry *registry, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot write to the storage: %s",
                    strerror(archive_errno(registry->out)));
}

static enum atl_code begin_member(struct registry *registry, const char *name, uint64_t size_bytes,
                                  struct atl_error *err)
{
    struct archive_entry *entry = archive_entry_new();
    archive_entry_set_pathname(entry, name);
    archive_entry_set_filetype(entry, AE_IFREG);
    archive_entry_set_perm(entry, 0644);
    archive_entry_set_size(entry, (la_int64_t)size_bytes);
    const int result = archive_write_header(registry->out, entry);
    archive_entry_free(entry);
    return result == ARCHIVE_OK ? ATL_OK : fail_archive(registry, err);
}

static enum atl_code write_bytes(const void *bytes, size_t size, void *user, struct atl_error *err)
{
    const struct registry *registry = user;
    return archive_write_data(registry->out, bytes, size) == (la_ssize_t)size ? ATL_OK
                                                                              : fail_archive(registry, err);
}

static enum atl_code write_member(struct registry *registry, const char *name, const char *text, size_t size,
                                  struct atl_error *err)
{
    ATL_TRY(begin_member(registry, name, size, err));
    return write_bytes(text, size, registry, err);
}

static const char *blob_path(const struct registry *registry, const char *digest)
{
    return atl_arena_format(&registry->fetch->arena, "blobs/sha256/%s", digest + PREFIX_LENGTH);
}

/* --- the image --- */

static const char *digest_of(struct storage_fetch *fetch, const struct atl_buf *text)
{
    uint8_t sum[SHA256_DIGEST_LENGTH];
    (void)SHA256((const uint8_t *)text->data, text->length, sum); /* returns its third argument */
    return atl_arena_format(&fetch->arena, "sha256:%s", storage_fetch_hex(fetch, sum, sizeof sum));
}

static enum atl_code check_digest(const char *got, const char *expected, struct atl_error *err)
{
    if (expected == NULL || strcmp(got, expected) == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the registry sent damaged data: got digest '%s', expected '%s'",
                    got, expected);
}

/* Follows the indexes to the manifest of the architecture. Only the computed digests count, not the server's.
 */
static enum atl_code read_manifest(struct registry *registry, struct atl_buf *text,
                                   struct storage_manifest *ret_manifest, struct atl_error *err)
{
    struct storage_fetch *fetch = registry->fetch;
    const char *digest = registry->reference.digest;
    const char *tag = registry->reference.tag ?: "latest";
    for (int depth = 0; depth < NESTING_MAX; depth++) {
        struct storage_response response;
        ATL_TRY(read_document(registry, url_of(registry, "manifests", digest ?: tag), STORAGE_MANIFEST_MAX,
                              text, &response, err));
        ATL_TRY(check_digest(digest_of(fetch, text), digest, err));
        ATL_TRY(storage_manifest_read(text->data, text->length, fetch->job->arch, &fetch->arena, ret_manifest,
                                      err));
        if (depth == 0)
            storage_fetch_log(fetch, "%s has the digest %s", fetch->job->reference, digest_of(fetch, text));
        if (ret_manifest->selected.digest == NULL)
            return ATL_OK;
        digest = ret_manifest->selected.digest;
    }
    return atl_fail(err, ATL_E_INVALID, NULL, "the image has more than %d levels of indexes",
                    NESTING_MAX - 1);
}

static enum atl_code write_index(struct registry *registry, const struct storage_manifest *manifest,
                                 const struct atl_buf *text, struct atl_error *err)
{
    static const char layout[] = "{\"imageLayoutVersion\":\"1.0.0\"}";
    struct storage_fetch *fetch = registry->fetch;
    const char *digest = digest_of(fetch, text);
    /* A reference that was parsed has no character that JSON must escape. */
    const char *index =
        atl_json_format(&fetch->arena,
                        "{'schemaVersion':2,'manifests':[{'mediaType':'%s','digest':'%s','size':%zu,"
                        "'annotations':{'org.opencontainers.image.ref.name':'%s'}}]}",
                        manifest->media_type, digest, text->length, fetch->job->reference);
    ATL_TRY(write_member(registry, "oci-layout", layout, strlen(layout), err));
    ATL_TRY(write_member(registry, "index.json", index, strlen(index), err));
    return write_member(registry, blob_path(registry, digest), text->data, text->length, err);
}

static enum atl_code write_config(struct registry *registry, const struct storage_blob *blob,
                                  struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct storage_response response;
    ATL_TRY(read_document(registry, url_of(registry, "blobs", blob->digest), STORAGE_MANIFEST_MAX, &text,
                          &response, err));
    ATL_TRY(check_digest(digest_of(registry->fetch, &text), blob->digest, err));
    ATL_TRY(storage_image_config_check(text.data, text.length, registry->fetch->job->arch, err));
    return write_member(registry, blob_path(registry, blob->digest), text.data, text.length, err);
}

static enum atl_code write_layers(struct registry *registry, const struct storage_manifest *manifest,
                                  struct atl_error *err)
{
    struct storage_fetch *fetch = registry->fetch;
    struct storage_download download = {.request = {.login = &registry->login, .may_leave_tls = true},
                                        .algorithm = EVP_sha256(),
                                        .has_size = true,
                                        .write = write_bytes,
                                        .user = registry};
    for (size_t i = 1; i < manifest->count; i++)
        download.total_bytes += manifest->blobs[i].size_bytes;
    ATL_TRY(storage_fetch_check_space(fetch, download.total_bytes, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 1; code == ATL_OK && i < manifest->count; i++) {
        const struct storage_blob *blob = &manifest->blobs[i];
        const char *got = NULL;
        download.request.url = url_of(registry, "blobs", blob->digest);
        download.size_bytes = blob->size_bytes;
        storage_fetch_log(fetch, "layer %zu of %zu: %s", i, manifest->count - 1, blob->digest);
        code = begin_member(registry, blob_path(registry, blob->digest), blob->size_bytes, err);
        if (code == ATL_OK)
            code = storage_fetch_transfer(fetch, &download, &got, err);
        if (code == ATL_OK)
            code = check_digest(atl_arena_format(&fetch->arena, "sha256:%s", got), blob->digest, err);
        download.done_before += blob->size_bytes;
    }
    return code;
}

static enum atl_code write_archive(struct registry *registry, const struct storage_manifest *manifest,
                                   const struct atl_buf *text, struct atl_error *err)
{
    if (archive_write_set_format_pax_restricted(registry->out) != ARCHIVE_OK ||
        archive_write_open_fd(registry->out, STORAGE_FETCH_OUTPUT_FD) != ARCHIVE_OK)
        return fail_archive(registry, err);
    ATL_TRY(write_index(registry, manifest, text, err));
    ATL_TRY(write_config(registry, &manifest->blobs[0], err));
    ATL_TRY(write_layers(registry, manifest, err));
    if (archive_write_close(registry->out) != ARCHIVE_OK)
        return fail_archive(registry, err);
    return ATL_OK;
}

enum atl_code storage_fetch_digest(struct storage_fetch *fetch, struct atl_error *err)
{
    struct registry registry;
    struct storage_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(open_registry(fetch, &registry, err));
    ATL_TRY(read_manifest(&registry, &text, &manifest, err));
    pb_image_fetch_event_set_digest(&fetch->result, digest_of(fetch, &text));
    return ATL_OK;
}

enum atl_code storage_fetch_pull(struct storage_fetch *fetch, struct atl_error *err)
{
    struct registry registry;
    struct storage_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(open_registry(fetch, &registry, err));
    ATL_TRY(read_manifest(&registry, &text, &manifest, err));
    registry.out = archive_write_new();
    enum atl_code code = write_archive(&registry, &manifest, &text, err);
    if (code != ATL_OK)
        (void)archive_write_fail(registry.out); /* or it would fill the open member with zeroes */
    (void)archive_write_free(registry.out);
    return code;
}
