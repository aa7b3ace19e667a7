/* The manifest of a snapshot: its files with their checksums, and the signature. Pure. */
#ifndef ATL_BACKUP_FORMAT_MANIFEST_H
#define ATL_BACKUP_FORMAT_MANIFEST_H

#include "backup/format/key.h"
#include "backup/format/snapshot.h"

#define ATL_PBS_MANIFEST_BLOB "index.json.blob"
#define ATL_PBS_LOG_BLOB      "client.log.blob"

constexpr int ATL_PBS_FILES_MAX = 1024;

enum atl_pbs_crypt_mode { ATL_PBS_CRYPT_NONE, ATL_PBS_CRYPT_SIGN_ONLY, ATL_PBS_CRYPT_ENCRYPT };
const char *atl_pbs_crypt_mode_to_text(enum atl_pbs_crypt_mode mode);
bool atl_pbs_crypt_mode_from_text(const char *text, enum atl_pbs_crypt_mode *ret_mode);

struct atl_pbs_file {
    char name[ATL_PBS_NAME_SIZE];
    enum atl_pbs_crypt_mode crypt_mode;
    uint64_t size;              /* index: of the image or stream; blob: as stored */
    struct atl_pbs_digest csum; /* index: its csum; blob: SHA-256 as stored */
};

struct json_object;

/* An embedded value. Read the fields; change them only through the functions. All zero may be passed to
 * _done. */
/* In `unprotected`, and in a store's list of snapshots: the identity in the guest's configuration. */
#define ATL_PBS_IDENTITY "atoll-identity"

struct atl_pbs_manifest {
    struct atl_pbs_snapshot snapshot;
    struct atl_pbs_file *files;
    size_t file_count;
    bool is_signed;
    bool has_fingerprint;
    struct atl_pbs_digest fingerprint; /* of the key */
    struct json_object *json;          /* the whole document, with members that we do not know */
    /* Borrowed from `json`, never NULL. Not signed: callers may change "notes", "verify_state" and so on. */
    struct json_object *unprotected;
};

#define ATL_PBS_MANIFEST_AT_EXIT ATL_CLEANUP(atl_pbs_manifest_done)
void atl_pbs_manifest_init(struct atl_pbs_manifest *manifest, const struct atl_pbs_snapshot *snapshot);
void atl_pbs_manifest_done(struct atl_pbs_manifest *manifest);

/* Errors: INVALID the name; EXISTS; LIMIT. */
enum atl_code atl_pbs_manifest_add(struct atl_pbs_manifest *manifest, const struct atl_pbs_file *file,
                                   struct atl_error *err);
const struct atl_pbs_file *atl_pbs_manifest_find(const struct atl_pbs_manifest *manifest, const char *name);
/* Adds the signature and the key's fingerprint. Call it after the last file. */
void atl_pbs_manifest_sign(struct atl_pbs_manifest *manifest, const struct atl_pbs_key *key);

/* Replaces the content of `blob` with the stored form, index.json.blob. Errors: LIMIT more than 16 MiB. */
enum atl_code atl_pbs_manifest_encode(const struct atl_pbs_manifest *manifest, struct atl_buf *blob,
                                      struct atl_error *err);
/* Reads index.json.blob. Does not check the signature. Errors: INVALID. */
enum atl_code atl_pbs_manifest_decode(const void *blob, size_t size, struct atl_pbs_manifest *ret_manifest,
                                      struct atl_error *err);

/*
 * Checks that `key` (may be NULL) can read the snapshot, and checks the signature. A snapshot that was made
 * without a key passes with any key. Errors: DENIED the key is missing or wrong, with the fingerprints;
 * INVALID the signature is wrong or missing.
 */
enum atl_code atl_pbs_manifest_verify(const struct atl_pbs_manifest *manifest, const struct atl_pbs_key *key,
                                      struct atl_error *err);

#endif
