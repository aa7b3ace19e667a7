/* Reads references and manifests; see registry.h. */
#include "core/images/registry.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int SHA256_DIGITS = 64;
constexpr int TAG_MAX = 128;
constexpr int NAME_MAX_BYTES = 255;
constexpr int SHORT_DIGEST = 12;
constexpr int PLATFORMS_TEXT_MAX = 300;

#define LOWER "abcdefghijklmnopqrstuvwxyz0123456789"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static const char docker_hub[] = "registry-1.docker.io";
static const char sha256_prefix[] = "sha256:";
static const int64_t blob_max_bytes = INT64_C(1) << 48;

static bool is_digest(const char *text)
{
    const size_t prefix = strlen(sha256_prefix);
    return strncmp(text, sha256_prefix, prefix) == 0 && strlen(text + prefix) == SHA256_DIGITS &&
           strspn(text + prefix, "0123456789abcdef") == SHA256_DIGITS;
}

static bool is_tag(const char *text)
{
    const size_t length = strlen(text);
    return length > 0 && length <= TAG_MAX && strspn(text, LOWER UPPER "_.-") == length && text[0] != '.' &&
           text[0] != '-';
}

/* Each part begins and ends with a letter or a digit. */
static bool is_name(const char *text)
{
    if (strlen(text) > NAME_MAX_BYTES)
        return false;
    for (const char *part = text;; part++) {
        const size_t length = strspn(part, LOWER "._-");
        if (length == 0 || strchr(LOWER, part[0]) == NULL || strchr(LOWER, part[length - 1]) == NULL)
            return false;
        part += length;
        if (*part != '/')
            return *part == '\0';
    }
}

/* Cuts the text at `mark`, and returns the rest, or NULL. */
static char *cut_at(char *mark)
{
    if (mark == NULL)
        return NULL;
    *mark = '\0';
    return mark + 1;
}

enum atl_code storage_reference_parse(const char *text, const char *field, struct atl_arena *arena,
                                      struct storage_reference *ret_reference, struct atl_error *err)
{
    char *name = atl_arena_strdup(arena, text);
    struct storage_reference reference = {.host = docker_hub, .digest = cut_at(strchr(name, '@'))};
    const size_t first = strcspn(name, "/");
    if (name[first] == '/' && (strcspn(name, ".:") < first || strncmp(name, "localhost/", first + 1) == 0)) {
        if (strncmp(name, "docker.io/", first + 1) != 0 && strncmp(name, "index.docker.io/", first + 1) != 0)
            reference.host = name;
        name = cut_at(name + first);
    }
    reference.tag = cut_at(strchr(name, ':'));
    if (reference.host[strspn(reference.host, LOWER UPPER ".-:")] != '\0' || !is_name(name) ||
        (reference.tag != NULL && !is_tag(reference.tag)) ||
        (reference.digest != NULL && !is_digest(reference.digest)))
        return atl_fail(err, ATL_E_INVALID, field,
                        "'%s' is not an OCI reference such as nginx:latest or ghcr.io/owner/app:1.0", text);
    const bool is_official = reference.host == docker_hub && strchr(name, '/') == NULL;
    reference.name = is_official ? atl_arena_format(arena, "library/%s", name) : name;
    *ret_reference = reference;
    return ATL_OK;
}

char *storage_reference_file(const struct storage_reference *reference, const char *arch,
                             struct atl_arena *arena)
{
    static const char library[] = "library/";
    const bool is_hub = strcmp(reference->host, docker_hub) == 0;
    const bool is_official = is_hub && atl_text_begins(reference->name, library);
    const bool is_default_arch = strcmp(arch, "amd64") == 0;
    const char *version = reference->tag ?: "latest";
    if (reference->digest != NULL)
        version =
            atl_arena_format(arena, "sha256-%.*s", SHORT_DIGEST, reference->digest + strlen(sha256_prefix));
    char *file = atl_arena_format(arena, "%s%s%s_%s%s%s.tar", is_hub ? "" : reference->host,
                                  is_hub ? "" : "_", reference->name + (is_official ? strlen(library) : 0),
                                  version, is_default_arch ? "" : "_", is_default_arch ? "" : arch);
    for (char *c = strpbrk(file, "/:"); c != NULL; c = strpbrk(c, "/:"))
        *c = '_';
    return file;
}

/* --- manifests --- */

static enum atl_code read_blob(json_object *descriptor, struct atl_arena *arena,
                               struct storage_blob *ret_blob, struct atl_error *err)
{
    json_object *size = atl_json_member(descriptor, "size", json_type_int);
    const char *digest = atl_json_text(descriptor, "digest");
    if (!is_digest(digest) || size == NULL || json_object_get_int64(size) < 0 ||
        json_object_get_int64(size) > blob_max_bytes)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the manifest has an entry without a SHA-256 digest or a size");
    *ret_blob = (struct storage_blob){atl_arena_strdup(arena, digest), (uint64_t)json_object_get_int64(size)};
    return ATL_OK;
}

/* An architecture without a variant takes any variant. */
static bool is_platform(json_object *platform, const char *arch)
{
    const char *architecture = atl_json_text(platform, "architecture");
    const char *variant = atl_json_text(platform, "variant");
    const size_t length = strcspn(arch, "/");
    return strcmp(atl_json_text(platform, "os"), "linux") == 0 && strlen(architecture) == length &&
           strncmp(architecture, arch, length) == 0 &&
           (arch[length] == '\0' || variant[0] == '\0' || strcmp(variant, arch + length + 1) == 0);
}

static void add_platform(json_object *platform, struct atl_buf *list)
{
    const char *os = atl_json_text(platform, "os");
    const char *variant = atl_json_text(platform, "variant");
    if (strcmp(os, "unknown") == 0 ||
        list->length > PLATFORMS_TEXT_MAX) /* "unknown": a build's attestation */
        return;
    atl_buf_printf(list, "%s%.16s/%.16s%s%.16s", list->length > 0 ? ", " : "", os,
                   atl_json_text(platform, "architecture"), variant[0] != '\0' ? "/" : "", variant);
}

static enum atl_code select_platform(json_object *manifests, const char *arch, struct atl_arena *arena,
                                     struct storage_blob *ret_blob, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf others = {0};
    json_object *best = NULL;
    for (size_t i = 0; i < atl_json_length(manifests); i++) {
        json_object *entry = json_object_array_get_idx(manifests, i);
        json_object *platform = atl_json_member(entry, "platform", json_type_object);
        add_platform(platform, &others);
        /* amd64 without a variant runs on every processor; amd64/v3 does not. */
        const bool is_plain = strchr(arch, '/') == NULL && atl_json_text(platform, "variant")[0] == '\0';
        if (is_platform(platform, arch) && (best == NULL || is_plain))
            best = entry;
    }
    if (best == NULL)
        return atl_fail(err, ATL_E_ABSENT, "arch", "the image has no variant for linux/%s; it has: %s", arch,
                        others.length > 0 ? others.data : "none");
    return read_blob(best, arena, ret_blob, err);
}

static enum atl_code add_layer(json_object *layer, struct atl_arena *arena, struct storage_manifest *manifest,
                               struct atl_error *err)
{
    const char *type = atl_json_text(layer, "mediaType");
    struct storage_blob blob = {0};
    if (strstr(type, "foreign") != NULL || strstr(type, "nondistributable") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the image has a layer that the registry does not hold");
    ATL_TRY(read_blob(layer, arena, &blob, err));
    for (size_t i = 0; i < manifest->count; i++)
        if (strcmp(manifest->blobs[i].digest, blob.digest) == 0)
            return ATL_OK;
    manifest->blobs[manifest->count++] = blob;
    return ATL_OK;
}

static enum atl_code read_image(json_object *root, struct atl_arena *arena, struct storage_manifest *manifest,
                                struct atl_error *err)
{
    json_object *config = atl_json_member(root, "config", json_type_object);
    json_object *layers = atl_json_member(root, "layers", json_type_array);
    const char *type = atl_json_text(config, "mediaType");
    const size_t count = atl_json_length(layers);
    if (strcmp(type, "application/vnd.oci.image.config.v1+json") != 0 &&
        strcmp(type, "application/vnd.docker.container.image.v1+json") != 0)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the reference names no container image in a current format");
    if (count == 0 || count > STORAGE_LAYERS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "an image must have 1 to %d layers", STORAGE_LAYERS_MAX);
    manifest->blobs = atl_arena_array(arena, struct storage_blob, count + 1);
    ATL_TRY(add_layer(config, arena, manifest, err));
    for (size_t i = 0; i < count; i++)
        ATL_TRY(add_layer(json_object_array_get_idx(layers, i), arena, manifest, err));
    return ATL_OK;
}

enum atl_code storage_manifest_read(const char *text, size_t length, const char *arch,
                                    struct atl_arena *arena, struct storage_manifest *ret_manifest,
                                    struct atl_error *err)
{
    static const char docker_type[] = "application/vnd.docker.distribution.manifest.v2+json";
    ATL_JSON_AT_EXIT json_object *root = atl_json_parse(text, length);
    json_object *manifests = atl_json_member(root, "manifests", json_type_array);
    const bool is_docker = strcmp(atl_json_text(root, "mediaType"), docker_type) == 0;
    struct storage_manifest manifest = {
        .media_type = is_docker ? docker_type : "application/vnd.oci.image.manifest.v1+json"};
    if (root == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the registry sent a manifest that is not JSON");
    if (manifests != NULL)
        ATL_TRY(select_platform(manifests, arch, arena, &manifest.selected, err));
    else
        ATL_TRY(read_image(root, arena, &manifest, err));
    *ret_manifest = manifest;
    return ATL_OK;
}

enum atl_code storage_image_config_check(const char *text, size_t length, const char *arch,
                                         struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *config = atl_json_parse(text, length);
    if (is_platform(config, arch))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "arch", "the image is for %.16s/%.16s, not for linux/%s",
                    atl_json_text(config, "os"), atl_json_text(config, "architecture"), arch);
}
