/* Unpacks an OCI or Docker image: applies its layers in order. */
#include "core/ct/image.h"

#include <dirent.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "core/ct/setup.h"
#include "ct/lxc-unpack/unpack.h"
#include "pure/base/text.h"

constexpr int LINKS_MAX = 4;

bool compute_ct_template_is_image(void)
{
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *in = compute_ct_template_open(NULL);
    struct archive_entry *entry = NULL;
    while (in != NULL && archive_read_next_header(in, &entry) == ARCHIVE_OK)
        if (archive_entry_filetype(entry) == AE_IFREG)
            return compute_ct_image_is_member(compute_ct_entry_name(entry));
    return false;
}

/* Returns the template, positioned at the data of a member, or NULL. Docker links layers that repeat. */
static struct archive *open_member(const char *name, unsigned int links)
{
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *in = compute_ct_template_open(NULL);
    struct archive_entry *entry = NULL;
    while (in != NULL && archive_read_next_header(in, &entry) == ARCHIVE_OK) {
        if (strcmp(compute_ct_entry_name(entry), name) != 0)
            continue;
        const char *link = archive_entry_symlink(entry);
        if (link == NULL)
            return ATL_STEAL(in);
        return links < LINKS_MAX && atl_text_begins(link, "../") ? open_member(link + 3, links + 1) : NULL;
    }
    return NULL;
}

/* --- digests --- */

/* Hashes the rest of the entry. expected: ALGORITHM, one separator, then the digest in hex. */
static bool has_digest(struct archive *in, const char *expected)
{
    static char block[COMPUTE_CT_BLOCK_BYTES];
    unsigned char digest[EVP_MAX_MD_SIZE];
    char hex[2 * EVP_MAX_MD_SIZE + 1];
    unsigned int length = 0;
    la_ssize_t size = 0;
    bool is_sha256 = atl_text_begins(expected, "sha256");
    if ((!is_sha256 && !atl_text_begins(expected, "sha512")) || expected[6] == '\0')
        return false;
    /* The root folder belongs to the image, so OpenSSL must not read its configuration file. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok =
        context != NULL && EVP_DigestInit_ex(context, is_sha256 ? EVP_sha256() : EVP_sha512(), NULL) == 1;
    while (ok && (size = archive_read_data(in, block, sizeof block)) > 0)
        ok = EVP_DigestUpdate(context, block, (size_t)size) == 1;
    ok = ok && size == 0 && EVP_DigestFinal_ex(context, digest, &length) == 1 &&
         OPENSSL_buf2hexstr_ex(hex, sizeof hex, NULL, digest, length, '\0') == 1;
    EVP_MD_CTX_free(context);
    return ok && strcasecmp(hex, expected + 7) == 0;
}

static bool is_blob(const char *name)
{
    return atl_text_begins(name, "blobs/");
}

/* A blob is named after its digest. */
static bool is_intact_blob(const char *name)
{
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *in = open_member(name, 0);
    return in != NULL && has_digest(in, name + 6);
}

static const char *read_member(const char *name, void *user)
{
    if (is_blob(name) && !is_intact_blob(name))
        return NULL;
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *in = open_member(name, 0);
    ATL_FREE_AT_EXIT char *text = atl_realloc(NULL, COMPUTE_CT_IMAGE_JSON_MAX);
    la_ssize_t size = in != NULL ? archive_read_data(in, text, COMPUTE_CT_IMAGE_JSON_MAX) : -1;
    if (size < 0 || size == COMPUTE_CT_IMAGE_JSON_MAX)
        return NULL;
    text[size] = '\0';
    return atl_arena_strdup(user, text);
}

/* --- layers --- */

static la_ssize_t on_layer_read(struct archive *layer, void *user, const void **ret_block)
{
    static char block[COMPUTE_CT_BLOCK_BYTES];
    la_ssize_t size = archive_read_data(user, block, sizeof block);
    if (size < 0)
        archive_set_error(layer, archive_errno(user), "the archive ends inside a layer");
    *ret_block = block;
    return size;
}

/* Older Docker archives have digests only for the uncompressed layers. */
static bool matches_diff_id(const char *name, const char *diff_id)
{
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *outer = open_member(name, 0);
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *plain = archive_read_new();
    struct archive_entry *entry = NULL;
    return outer != NULL && plain != NULL && archive_read_support_filter_gzip(plain) == ARCHIVE_OK &&
           archive_read_support_filter_zstd(plain) == ARCHIVE_OK &&
           archive_read_support_format_raw(plain) == ARCHIVE_OK &&
           archive_read_open(plain, outer, NULL, on_layer_read, NULL) == ARCHIVE_OK &&
           archive_read_next_header(plain, &entry) == ARCHIVE_OK && has_digest(plain, diff_id);
}

static enum atl_code verify_layer(const char *name, const char *diff_id, struct atl_error *err)
{
    if (is_blob(name) ? is_intact_blob(name) : diff_id[0] == '\0' || matches_diff_id(name, diff_id))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "ostemplate",
                    "the layer '%.100s' is missing or does not match its digest", name);
}

static void empty_folder(const char *path)
{
    DIR *folder = opendir(path);
    if (folder == NULL)
        return; /* no lower layer has it */
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        ATL_FREE_AT_EXIT char *below = atl_format("%s/%s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            compute_ct_remove_tree(below);
    }
    (void)closedir(folder); /* read-only */
}

/* .wh.NAME deletes NAME, and .wh..wh..opq the content of its folder. */
static void apply_whiteout(const char *name)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("./%s", name);
    char *base = strrchr(folder, '/');
    *base++ = '\0';
    if (strcmp(base, ".wh..wh..opq") == 0) {
        empty_folder(folder);
    } else if (atl_text_begins(base, ".wh.") && base[4 + strspn(base + 4, ".")] != '\0') {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, base + 4);
        compute_ct_remove_tree(path);
    }
}

/* Whiteouts apply only to lower layers, wherever they stand in the archive. So they get a pass of their own.
 */
static enum atl_code read_layer(struct compute_ct_unpack *unpack, const char *name, bool whiteouts,
                                struct atl_error *err)
{
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *outer = open_member(name, 0);
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *layer = compute_ct_archive_new();
    struct archive_entry *entry = NULL;
    if (outer == NULL || archive_read_open(layer, outer, NULL, on_layer_read, NULL) != ARCHIVE_OK)
        return atl_fail(err, ATL_E_INVALID, "ostemplate", "the layer '%.100s' is missing or not an archive",
                        name);
    if (!whiteouts)
        return compute_ct_extract(unpack, layer, err);
    for (int got = archive_read_next_header(layer, &entry); got == ARCHIVE_OK || got == ARCHIVE_WARN;
         got = archive_read_next_header(layer, &entry))
        apply_whiteout(compute_ct_entry_name(entry));
    return ATL_OK; /* the second pass reports damage */
}

const char *compute_ct_extract_image(struct compute_ct_unpack *unpack, struct atl_arena *arena,
                                     struct atl_error *err)
{
    static const char *const folders[] = {"/dev", "/etc", "/proc", "/sys"};
    struct compute_ct_image image = {0};
    const char *arch = unpack->spec->arch ?: "amd64";
    enum atl_code code = compute_ct_image_find(arch, read_member, arena, arena, &image, err);
    unpack->is_layer = true;
    for (size_t i = 0; code == ATL_OK && i < image.layer_count; i++)
        code = verify_layer(image.layers[i], image.diff_ids[i], err);
    for (size_t i = 0; code == ATL_OK && i < image.layer_count; i++) {
        if (i > 0)
            code = read_layer(unpack, image.layers[i], true, err);
        if (code == ATL_OK)
            code = read_layer(unpack, image.layers[i], false, err);
    }
    if (code != ATL_OK)
        return NULL;
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        (void)mkdir(folders[i], 0755); /* most images have them */
    size_t size = 0;
    ATL_FREE_AT_EXIT char *passwd = compute_ct_file_read("/etc/passwd", COMPUTE_CT_FILE_BYTES, &size);
    ATL_FREE_AT_EXIT char *group = compute_ct_file_read("/etc/group", COMPUTE_CT_FILE_BYTES, &size);
    return compute_ct_image_settings(&image, passwd ?: "", group ?: "", compute_ct_make_folder, arena, err);
}
