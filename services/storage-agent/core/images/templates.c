/* Reads simplestreams; see templates.h. */
#include "core/images/templates.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/image/v1/work.msg.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/lines.h"

constexpr int DEBIAN_RELEASED = 13;
constexpr int WORD_MAX = 32;
constexpr int PATH_MAX_BYTES = 512;
constexpr int SHA256_DIGITS = 64;

#define DIGITS          "0123456789"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz.-" DIGITS

static bool consists_of(const char *text, const char *characters, size_t length_max)
{
    const size_t length = strlen(text);
    return length > 0 && length <= length_max && strspn(text, characters) == length;
}

static bool is_relative_path(const char *path)
{
    return consists_of(path, NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ_:+/", PATH_MAX_BYTES) &&
           path[0] != '/' && strstr(path, "..") == NULL;
}

enum atl_code storage_streams_path(const char *text, size_t length, struct atl_arena *arena,
                                   const char **ret_path, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *root = atl_json_parse(text, length);
    json_object *streams = atl_json_member(root, "index", json_type_object);
    if (streams == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a simplestreams index");
    json_object_object_foreach(streams, key, stream)
    {
        const char *path = atl_json_text(stream, "path");
        (void)key;
        if (strcmp(atl_json_text(stream, "datatype"), "image-downloads") != 0 || !is_relative_path(path))
            continue;
        *ret_path = atl_arena_strdup(arena, path);
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_INVALID, NULL, "the simplestreams index lists no images");
}

/* The product debian:trixie has the alias debian/13, and people know it by that number. */
static const char *find_release(json_object *product, const char *os, const char *release,
                                struct atl_arena *arena)
{
    char *aliases = atl_arena_strdup(arena, atl_json_text(product, "aliases"));
    const size_t length = strlen(os);
    for (char *alias = atl_text_item(&aliases, ","); alias != NULL; alias = atl_text_item(&aliases, ","))
        if (!isdigit((unsigned char)release[0]) && strncmp(alias, os, length) == 0 && alias[length] == '/' &&
            consists_of(alias + length + 1, DIGITS ".", WORD_MAX))
            return alias + length + 1;
    return release;
}

static json_object *find_root(json_object *build)
{
    json_object *items = atl_json_member(build, "items", json_type_object);
    if (items == NULL)
        return NULL;
    json_object_object_foreach(items, key, item)
    {
        const char *sha256 = atl_json_text(item, "sha256");
        (void)key;
        if (strcmp(atl_json_text(item, "ftype"), "root.tar.xz") == 0 &&
            is_relative_path(atl_json_text(item, "path")) && strlen(sha256) == SHA256_DIGITS &&
            consists_of(sha256, DIGITS "abcdef", SHA256_DIGITS) &&
            json_object_get_int64(atl_json_member(item, "size", json_type_int)) > 0)
            return item;
    }
    return NULL;
}

/* "20261106_05:24" becomes "20261106-0524". */
static char *name_version(const char *build, struct atl_arena *arena)
{
    char *version = atl_arena_alloc(arena, strlen(build) + 1);
    size_t length = 0;
    for (const char *c = build; *c != '\0'; c++)
        if (*c != ':')
            version[length++] = (char)(*c == '_' ? '-' : *c);
    return version;
}

static bool read_newest_build(json_object *product, Atoll__Image__V1__Template *template,
                              struct atl_arena *arena)
{
    json_object *builds = atl_json_member(product, "versions", json_type_object);
    json_object *root = NULL;
    const char *newest = "";
    if (builds == NULL)
        return false;
    json_object_object_foreach(builds, name, build)
    {
        if (!consists_of(name, DIGITS "._:-", WORD_MAX) || strcmp(name, newest) < 0 ||
            find_root(build) == NULL)
            continue;
        root = find_root(build);
        newest = name;
    }
    if (root == NULL)
        return false;
    template->version = name_version(newest, arena);
    template->path = atl_arena_strdup(arena, atl_json_text(root, "path"));
    template->sha256 = atl_arena_strdup(arena, atl_json_text(root, "sha256"));
    template->size_bytes = (uint64_t)json_object_get_int64(atl_json_member(root, "size", json_type_int));
    return true;
}

/* key: "debian:trixie:amd64:default". Returns NULL for a product that this node cannot use. */
static Atoll__Image__V1__Template *read_product(const char *key, json_object *product,
                                                struct atl_arena *arena)
{
    char *rest = atl_text_lower(atl_arena_strdup(arena, key));
    const char *os = strsep(&rest, ":");
    const char *release = strsep(&rest, ":");
    const char *variant = rest != NULL ? atl_text_after(rest, "amd64:") : NULL;
    const bool is_init = atl_text_is(variant, "openrc") || atl_text_is(variant, "systemd"); /* of Gentoo */
    if ((!is_init && !atl_text_is(variant, "default")) || !isalpha((unsigned char)os[0]) ||
        !consists_of(os, NAME_CHARACTERS, WORD_MAX) || !consists_of(release, NAME_CHARACTERS, WORD_MAX))
        return NULL;
    auto template = pb_image_template_new(arena);
    if (!read_newest_build(product, template, arena))
        return NULL;
    release = strcmp(release, "current") == 0 ? "" : find_release(product, os, release, arena);
    if (is_init)
        release = atl_arena_format(arena, "%s%s%s", release, release[0] != '\0' ? "-" : "", variant);
    const bool has_release = release[0] != '\0';
    const char *title = atl_json_text(product, "os");
    if (!consists_of(title, NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ ", WORD_MAX))
        title = os;
    /* Installation scripts look for these words in the names of the files. */
    const bool is_standard =
        strcmp(os, "debian") == 0 || strcmp(os, "ubuntu") == 0 || strcmp(os, "devuan") == 0;
    template->name = atl_arena_format(arena, "%s%s%s", os, has_release ? "-" : "", release);
    template->title = atl_arena_format(arena, "%s%s%s", title, has_release ? " " : "", release);
    template->package =
        atl_arena_format(arena, "%s-%s", template->name, is_standard ? "standard" : "default");
    return template;
}

static int by_name(const void *a, const void *b)
{
    Atoll__Image__V1__Template *const *left = a;
    Atoll__Image__V1__Template *const *right = b;
    return strverscmp((*left)->name, (*right)->name);
}

/*
 * The index also lists Debian testing under its future number, and scripts take the highest `standard`.
 * A newer release in the index shows that the one before it is out.
 */
static void mark_testing(Atoll__Image__V1__Index *index, struct atl_arena *arena)
{
    Atoll__Image__V1__Template *newest = NULL;
    uint64_t highest = DEBIAN_RELEASED;
    for (size_t i = 0; i < index->n_entry; i++) {
        uint64_t number = 0;
        const char *release = atl_text_after(index->entry[i]->name, "debian-");
        if (release == NULL || !atl_uint_from_text(release, &number) || number <= highest)
            continue;
        highest = number;
        newest = index->entry[i];
    }
    if (newest == NULL)
        return;
    newest->title = atl_arena_format(arena, "%s (testing)", newest->title);
    newest->package = atl_arena_format(arena, "%s-default", newest->name);
}

enum atl_code storage_streams_read(const char *text, size_t length, struct atl_arena *arena,
                                   Atoll__Image__V1__Index **ret_index, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *root = atl_json_parse(text, length);
    json_object *products = atl_json_member(root, "products", json_type_object);
    auto index = pb_image_index_new(arena);
    size_t capacity = 0;
    if (products == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a simplestreams list of images");
    json_object_object_foreach(products, key, product)
    {
        Atoll__Image__V1__Template *template = read_product(key, product, arena);
        if (template != NULL && index->n_entry == STORAGE_TEMPLATES_MAX)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the server lists more than %d templates",
                            STORAGE_TEMPLATES_MAX);
        if (template != NULL)
            pb_image_index_add_entry(index, arena, &capacity, template);
    }
    mark_testing(index, arena);
    if (index->n_entry > 1)
        qsort(index->entry, index->n_entry, sizeof index->entry[0], by_name);
    *ret_index = index;
    return ATL_OK;
}

char *storage_template_file(const Atoll__Image__V1__Template *template, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s_%s_amd64.tar.zst", template->package, template->version);
}

const char *storage_template_name(const char *file, struct atl_arena *arena)
{
    const char *end = strstr(file, "-standard_");
    if (end == NULL)
        end = strstr(file, "-default_");
    if (end == NULL || strstr(end, "_amd64.tar") == NULL)
        return NULL;
    return atl_arena_strndup(arena, file, (size_t)(end - file));
}

bool storage_template_is(const char *name, const char *wanted)
{
    const size_t length = strlen(wanted);
    return strncmp(name, wanted, length) == 0 &&
           (name[length] == '\0' || (name[length] == '-' && isdigit((unsigned char)name[length + 1])));
}
