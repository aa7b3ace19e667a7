/* Reads, builds, signs and checks the manifest of a snapshot. */
#include "backup/format/manifest.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>

#include "backup/format/blob.h"
#include "backup/format/members.h"
#include "pure/base/array.h"

static const char *const crypt_modes[] = {"none", "sign-only", "encrypt"};

const char *atl_pbs_crypt_mode_to_text(enum atl_pbs_crypt_mode mode)
{
    return crypt_modes[mode];
}

bool atl_pbs_crypt_mode_from_text(const char *text, enum atl_pbs_crypt_mode *ret_mode)
{
    for (size_t i = 0; i < ATL_COUNT(crypt_modes); i++)
        if (strcmp(text, crypt_modes[i]) == 0) {
            *ret_mode = (enum atl_pbs_crypt_mode)i;
            return true;
        }
    return false;
}

void atl_pbs_manifest_init(struct atl_pbs_manifest *manifest, const struct atl_pbs_snapshot *snapshot)
{
    struct json_object *json = json_object_new_object();
    *manifest = (struct atl_pbs_manifest){.snapshot = *snapshot, .json = json};
    manifest->unprotected = json_object_new_object();
    atl_pbs_json_set_text(json, "backup-type", snapshot->type);
    atl_pbs_json_set_text(json, "backup-id", snapshot->id);
    atl_pbs_json_set_int(json, "backup-time", snapshot->time);
    json_object_object_add(json, "files", json_object_new_array());
    json_object_object_add(json, "signature", NULL);
    json_object_object_add(json, "unprotected", manifest->unprotected);
}

void atl_pbs_manifest_done(struct atl_pbs_manifest *manifest)
{
    free(manifest->files);
    json_object_put(manifest->json);
    *manifest = (struct atl_pbs_manifest){0};
}

const struct atl_pbs_file *atl_pbs_manifest_find(const struct atl_pbs_manifest *manifest, const char *name)
{
    return ATL_FIND(manifest->files, manifest->file_count, name, name);
}

static enum atl_code append_file(struct atl_pbs_manifest *manifest, const struct atl_pbs_file *file,
                                 struct atl_error *err)
{
    if (atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_OTHER)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid name for a file of a snapshot",
                        file->name);
    if (atl_pbs_manifest_find(manifest, file->name))
        return atl_fail(err, ATL_E_EXISTS, NULL, "the manifest already has the file '%s'", file->name);
    if (manifest->file_count == ATL_PBS_FILES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the manifest has more than %d files", ATL_PBS_FILES_MAX);
    manifest->files = atl_realloc(manifest->files, (manifest->file_count + 1) * sizeof *file);
    manifest->files[manifest->file_count++] = *file;
    return ATL_OK;
}

enum atl_code atl_pbs_manifest_add(struct atl_pbs_manifest *manifest, const struct atl_pbs_file *file,
                                   struct atl_error *err)
{
    ATL_TRY(append_file(manifest, file, err));
    char csum[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(&file->csum, csum);
    struct json_object *entry = json_object_new_object();
    atl_pbs_json_set_text(entry, "filename", file->name);
    atl_pbs_json_set_text(entry, "crypt-mode", crypt_modes[file->crypt_mode]);
    atl_pbs_json_set_int(entry, "size", (int64_t)file->size);
    atl_pbs_json_set_text(entry, "csum", csum);
    json_object_array_add(atl_pbs_json_get(manifest->json, "files", json_type_array), entry);
    return ATL_OK;
}

static void write_canonical(struct json_object *value, bool is_top, struct atl_buf *out);

static void write_canonical_object(struct json_object *object, bool is_top, struct atl_buf *out)
{
    size_t count = 0;
    ATL_FREE_AT_EXIT const char **names =
        atl_alloc0(((size_t)json_object_object_length(object) + 1) * sizeof *names);
    struct json_object_iterator end = json_object_iter_end(object);
    for (struct json_object_iterator at = json_object_iter_begin(object); !json_object_iter_equal(&at, &end);
         json_object_iter_next(&at)) {
        const char *name = json_object_iter_peek_name(&at);
        if (!is_top || (strcmp(name, "signature") != 0 && strcmp(name, "unprotected") != 0))
            names[count++] = name;
    }
    qsort(names, count, sizeof *names, atl_compare_texts);
    atl_buf_char(out, '{');
    for (size_t i = 0; i < count; i++) {
        ATL_PBS_JSON_AT_EXIT struct json_object *name = json_object_new_string(names[i]);
        atl_buf_printf(out, "%s%s:", i ? "," : "", atl_pbs_json_to_text(name));
        write_canonical(json_object_object_get(object, names[i]), false, out);
    }
    atl_buf_char(out, '}');
}

/* Sorted keys and no white space. The parser limits the depth. */
static void write_canonical(struct json_object *value, bool is_top, struct atl_buf *out)
{
    if (json_object_is_type(value, json_type_object)) {
        write_canonical_object(value, is_top, out);
    } else if (json_object_is_type(value, json_type_array)) {
        atl_buf_char(out, '[');
        for (size_t i = 0; i < json_object_array_length(value); i++) {
            atl_buf_text(out, i ? "," : "");
            write_canonical(json_object_array_get_idx(value, i), false, out);
        }
        atl_buf_char(out, ']');
    } else {
        atl_buf_text(out, atl_pbs_json_to_text(value));
    }
}

static struct atl_pbs_digest compute_signature(const struct atl_pbs_manifest *manifest,
                                               const struct atl_pbs_key *key)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    write_canonical(manifest->json, true, &text);
    struct atl_pbs_digest signature = {0};
    const void *done = HMAC(EVP_sha256(), key->id_key, sizeof key->id_key, (const unsigned char *)text.data,
                            text.length, signature.bytes, NULL);
    atl_assert(done);
    return signature;
}

void atl_pbs_manifest_sign(struct atl_pbs_manifest *manifest, const struct atl_pbs_key *key)
{
    char text[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    struct atl_pbs_digest signature = compute_signature(manifest, key);
    atl_pbs_digest_to_text(&signature, text);
    atl_pbs_json_set_text(manifest->json, "signature", text);
    atl_pbs_fingerprint_to_text(&key->fingerprint, text);
    atl_pbs_json_set_text(manifest->unprotected, "key-fingerprint", text);
    manifest->is_signed = manifest->has_fingerprint = true;
    manifest->fingerprint = key->fingerprint;
}

enum atl_code atl_pbs_manifest_encode(const struct atl_pbs_manifest *manifest, struct atl_buf *blob,
                                      struct atl_error *err)
{
    const char *text = atl_pbs_json_to_text(manifest->json);
    if (strlen(text) > ATL_PBS_DATA_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the manifest is larger than 16 MiB");
    struct atl_pbs_codec *codec = atl_pbs_codec_new(NULL);
    atl_pbs_blob_encode(codec, text, strlen(text), false, NULL, blob);
    atl_pbs_codec_free(codec);
    return ATL_OK;
}

static enum atl_code read_file(struct atl_pbs_manifest *manifest, struct json_object *entry,
                               struct atl_error *err)
{
    const char *name = atl_pbs_json_get_text(entry, "filename"), *csum = atl_pbs_json_get_text(entry, "csum");
    const char *mode = atl_pbs_json_get_text(entry, "crypt-mode");
    int64_t size = atl_pbs_json_get_count(entry, "size");
    struct atl_pbs_file file = {.size = (uint64_t)size};
    if (!name || !atl_copy(file.name, sizeof file.name, name) || size < 0 || !csum ||
        !atl_pbs_digest_from_text(csum, &file.csum) ||
        (mode && !atl_pbs_crypt_mode_from_text(mode, &file.crypt_mode)))
        return atl_fail(err, ATL_E_INVALID, NULL, "entry %zu of its files is not valid",
                        manifest->file_count + 1);
    return append_file(manifest, &file, err);
}

static enum atl_code read_members(struct atl_pbs_manifest *manifest, struct atl_error *err)
{
    struct json_object *json = manifest->json, *files = atl_pbs_json_get(json, "files", json_type_array);
    if (!files)
        return atl_fail(err, ATL_E_INVALID, NULL, "it is not a JSON object with a list of files");
    enum atl_code code = atl_pbs_snapshot_init(
        &manifest->snapshot, atl_pbs_json_get_text(json, "backup-type"),
        atl_pbs_json_get_text(json, "backup-id"), atl_pbs_json_get_count(json, "backup-time"), err);
    for (size_t i = 0; code == ATL_OK && i < json_object_array_length(files); i++)
        code = read_file(manifest, json_object_array_get_idx(files, i), err);
    manifest->unprotected = atl_pbs_json_get(json, "unprotected", json_type_object);
    if (!manifest->unprotected) {
        manifest->unprotected = json_object_new_object();
        json_object_object_add(json, "unprotected", manifest->unprotected);
    }
    const char *fingerprint = atl_pbs_json_get_text(manifest->unprotected, "key-fingerprint");
    manifest->has_fingerprint =
        fingerprint && atl_pbs_fingerprint_from_text(fingerprint, &manifest->fingerprint);
    manifest->is_signed = json_object_object_get(json, "signature") != NULL;
    return code;
}

enum atl_code atl_pbs_manifest_decode(const void *blob, size_t size, struct atl_pbs_manifest *ret_manifest,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_pbs_manifest manifest = {0};
    struct atl_error cause = {0};
    struct atl_pbs_codec *codec = atl_pbs_codec_new(NULL);
    enum atl_code code = atl_pbs_blob_decode(codec, blob, size, &text, &cause);
    atl_pbs_codec_free(codec);
    if (code == ATL_OK) {
        manifest.json = atl_pbs_json_parse(text.data, text.length);
        code = read_members(&manifest, &cause);
    }
    if (code != ATL_OK) {
        atl_pbs_manifest_done(&manifest);
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the manifest: %s", cause.text);
    }
    *ret_manifest = manifest;
    return ATL_OK;
}

static bool has_mode(const struct atl_pbs_manifest *manifest, enum atl_pbs_crypt_mode mode)
{
    for (size_t i = 0; i < manifest->file_count; i++)
        if (manifest->files[i].crypt_mode == mode)
            return true;
    return false;
}

enum atl_code atl_pbs_manifest_verify(const struct atl_pbs_manifest *manifest, const struct atl_pbs_key *key,
                                      struct atl_error *err)
{
    char needed[ATL_PBS_FINGERPRINT_TEXT_SIZE] = "(unknown)", given[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    bool encrypted = has_mode(manifest, ATL_PBS_CRYPT_ENCRYPT);
    if (manifest->has_fingerprint)
        atl_pbs_fingerprint_to_text(&manifest->fingerprint, needed);
    if (!key && encrypted)
        return atl_fail(err, ATL_E_DENIED, NULL, "missing key: the backup is encrypted with the key %s",
                        needed);
    if (!key)
        return ATL_OK;
    atl_pbs_fingerprint_to_text(&key->fingerprint, given);
    if (manifest->has_fingerprint && !atl_pbs_digest_equal(&manifest->fingerprint, &key->fingerprint))
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "wrong key: the backup needs the key %s, but the given key is %s", needed, given);
    if (!manifest->is_signed && !encrypted && !manifest->has_fingerprint &&
        !has_mode(manifest, ATL_PBS_CRYPT_SIGN_ONLY))
        return ATL_OK;
    const char *text = atl_pbs_json_get_text(manifest->json, "signature");
    struct atl_pbs_digest stated, actual = compute_signature(manifest, key);
    if (!text || !atl_pbs_digest_from_text(text, &stated) ||
        !atl_equal_secret(&stated, &actual, sizeof actual))
        return atl_fail(err, ATL_E_INVALID, NULL, "the signature of the manifest does not match the key %s",
                        given);
    return ATL_OK;
}
