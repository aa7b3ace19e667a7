/* Adds, changes and removes a storage of type pbs; see server.h. */
#include "backup/server.h"

#include <json.h>
#include <openssl/evp.h>
#include <string.h>
#include <time.h>

#include "atoll/storage/v1/storage.msg.h"
#include "backup/master.h"
#include "core/secrets.h"
#include "drivers/pbs.h"
#include "io/random.h"
#include "pure/formats/lines.h"
#include "tree/cache_text.h"

static enum atl_code generate_key(struct atl_arena *arena, const char **ret_text, struct atl_error *err)
{
    uint8_t secret[ATL_PBS_KEY_BYTES];
    struct atl_pbs_key key;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (!atl_random_bytes(secret, sizeof secret))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    atl_pbs_key_init(&key, secret, time(NULL));
    atl_pbs_key_to_text(&key, &text);
    atl_pbs_key_done(&key);
    explicit_bzero(secret, sizeof secret);
    *ret_text = atl_arena_strndup(arena, text.data, text.length);
    return ATL_OK;
}

/* storage.cfg gets only the fingerprint. */
static enum atl_code set_key(struct storage_job *job, struct storage_server_change *change, const char *key)
{
    char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    ATL_TRY(storage_key_fingerprint(key, fingerprint, &job->err));
    change->secrets.key = key;
    change->settings->encryption_key = atl_arena_strdup(&job->arena, fingerprint);
    return ATL_OK;
}

static enum atl_code take_key(struct storage_job *job, struct storage_server_change *change)
{
    const char *given = change->settings->encryption_key;
    const char *key = atl_text_trim(atl_text_decode(given, strlen(given), &job->arena, NULL));
    const char *known =
        storage_key_find(job->config.keyring, key); /* clients send back the fingerprint that they read */
    change->key_is_new = strcmp(key, "autogen") == 0;
    if (change->key_is_new)
        ATL_TRY(generate_key(&job->arena, &key, &job->err));
    return set_key(job, change, known ?: key);
}

/* Clients send the PEM text encoded in base64; people send the file. */
static enum atl_code take_master_key(struct storage_job *job, struct storage_server_change *change)
{
    const char *given = change->settings->master_pubkey;
    const struct storage_definition *old = storage_config_find(&job->config, change->id);
    if (strcmp(given, "1") == 0 && old != NULL && old->secrets.master_pubkey != NULL)
        return ATL_OK;
    char *pem = atl_text_decode(given, strlen(given), &job->arena, NULL);
    if (strstr(pem, "-----BEGIN") == NULL) {
        char *packed = pem;
        size_t length = 0;
        for (const char *at = packed; *at != '\0'; at++)
            if (strchr(" \r\n", *at) == NULL)
                packed[length++] = *at;
        pem = atl_arena_alloc(&job->arena, length + 1);
        (void)EVP_DecodeBlock((unsigned char *)pem, (const unsigned char *)packed,
                              (int)length); /* checked below */
    }
    ATL_BUF_AT_EXIT struct atl_buf sealed = {0};
    if (atl_pbs_master_seal(pem, &(const struct atl_pbs_key){0}, &sealed, NULL) != ATL_OK)
        return atl_fail(&job->err, ATL_E_INVALID, "master-pubkey",
                        "give a public RSA key in PEM format, of 4096 bits if possible");
    if (change->secrets.key == NULL && (old == NULL || old->secrets.key == NULL))
        return atl_fail(&job->err, ATL_E_INVALID, "master-pubkey", "a master key needs encryption-key");
    change->secrets.master_pubkey = pem;
    change->settings->master_pubkey = atl_arena_strdup(&job->arena, "1");
    return ATL_OK;
}

struct storage_server_change *storage_server_prepare(struct storage_job *job, const char *id,
                                                     const Atoll__Storage__V1__Config *settings)
{
    storage_read_secrets(job->agent, &job->config, &job->arena);
    struct storage_server_change *change = atl_arena_new(&job->arena, struct storage_server_change);
    const struct atl_file *file = atl_tree_cache_get(job->agent->tree_cache, "corosync.conf");
    const char *corosync = file != NULL ? atl_arena_strndup(&job->arena, file->bytes, file->size) : NULL;
    change->id = id;
    change->default_namespace = storage_namespace_of(corosync, job->agent->node, &job->arena);
    change->settings = pb_storage_config_new(&job->arena);
    if (settings != NULL)
        *change->settings = *settings;
    change->secrets.password = change->settings->password;
    change->settings->password = NULL;
    if (change->secrets.password != NULL && strpbrk(change->secrets.password, "\r\n") != NULL)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "password", "a password has only one line");
    if (job->code == ATL_OK && change->settings->encryption_key != NULL)
        job->code = take_key(job, change);
    if (job->code == ATL_OK && change->settings->master_pubkey != NULL)
        job->code = take_master_key(job, change);
    return change;
}

/* --- the first contact --- */

/* The newest backups of a namespace. Each may be NULL. */
struct newest {
    const struct atl_pbs_snapshot_info *any, *encrypted;
};

static enum atl_code find_newest(struct storage_job *job, const struct storage_definition *storage,
                                 const char *ns, struct newest *ret_newest)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_snapshot_info *found = NULL;
    size_t count = 0;
    enum atl_code code = pbs_connect(storage, ns, &client, NULL);
    if (code == ATL_OK)
        code = atl_pbs_list_snapshots(client, NULL, NULL, &job->arena, &found, &count, NULL);
    *ret_newest = (struct newest){0};
    for (size_t i = count; code == ATL_OK && i > 0; i--) {
        const struct atl_pbs_snapshot_info *one = &found[i - 1];
        if (one->finished)
            ret_newest->any = one;
        if (one->finished && (one->encrypted || one->fingerprint != NULL))
            ret_newest->encrypted = one;
    }
    return code;
}

static enum atl_code create_namespace(const struct storage_definition *storage, const char *ns,
                                      struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    ATL_TRY(pbs_connect(storage, ns, &client, err));
    return atl_pbs_ensure_namespace(client, err);
}

/* Backups that are in the top namespace already stay in reach. */
static void choose_namespace(struct storage_job *job, const struct storage_definition *storage,
                             struct storage_server_change *change)
{
    struct newest newest = {0};
    struct atl_error error = {0};
    if (find_newest(job, storage, "", &newest) == ATL_OK && newest.any != NULL)
        change->warning = "the storage uses the top namespace, because that has backups already";
    else if (create_namespace(storage, change->default_namespace, &error) == ATL_OK)
        change->settings->namespace_ = atl_arena_strdup(&job->arena, change->default_namespace);
    else
        change->warning = atl_arena_format(
            &job->arena, "the storage uses the top namespace, because the server did not create '%s': %s",
            change->default_namespace, error.text);
}

/* Without the key, the settings get only its fingerprint. Backups then fail, and none is sent in clear text.
 */
static enum atl_code continue_encryption(struct storage_job *job, struct storage_server_change *change,
                                         const char *fingerprint)
{
    const char *key = fingerprint != NULL ? storage_key_find(job->config.keyring, fingerprint) : NULL;
    if (key == NULL) {
        change->settings->encryption_key = atl_arena_strdup(&job->arena, fingerprint ?: "1");
        change->warning = atl_arena_format(
            &job->arena,
            "backups there are encrypted with the key %s, which this cluster does not have; new backups fail "
            "until you set encryption-key, or delete that setting to stop encrypting",
            fingerprint ?: "(unknown)");
        return ATL_OK;
    }
    change->warning = atl_arena_format(
        &job->arena, "the storage encrypts with the key of its newest encrypted backup, %s", fingerprint);
    return set_key(job, change, key);
}

enum atl_code storage_server_probe(struct storage_job *job, struct storage_server_change *change)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct storage_definition storage = *job->storage;
    struct atl_pbs_status status;
    struct newest newest = {0};
    struct atl_error error = {0};
    storage.secrets.password = change->secrets.password;
    enum atl_code code = pbs_connect(&storage, NULL, &client, &error);
    if (code == ATL_OK)
        code = atl_pbs_get_status(client, &status, &error);
    if (code != ATL_OK)
        return atl_fail(&job->err, ATL_E_STATE, NULL, "cannot use the backup server: %s", error.text);
    const char *ns = change->settings->namespace_;
    if (ns == NULL)
        choose_namespace(job, &storage, change);
    else if (strcmp(ns, "/") != 0 && create_namespace(&storage, ns, &error) != ATL_OK &&
             find_newest(job, &storage, ns, &newest) != ATL_OK)
        return atl_fail(&job->err, ATL_E_INVALID, "namespace", "cannot create namespace '%s': %s", ns,
                        error.text);
    if (change->secrets.key != NULL ||
        find_newest(job, &storage, ns == NULL ? change->settings->namespace_ : NULL, &newest) != ATL_OK ||
        newest.encrypted == NULL)
        return ATL_OK;
    return continue_encryption(job, change, newest.encrypted->fingerprint);
}

/* --- the transaction --- */

static bool removes(const struct storage_server_change *change, const char *name, struct atl_arena *arena)
{
    char *at = atl_arena_strdup(arena, change->removed ?: "");
    for (const char *item = atl_text_item(&at, ",; "); item != NULL; item = atl_text_item(&at, ",; "))
        if (strcmp(item, name) == 0)
            return true;
    return change->removes_storage;
}

/* Moves a key that is replaced or removed to the earlier keys, because old backups need it. */
static void retire_key(struct storage_job *job, const char *key, struct atl_txn *txn)
{
    char name[ATL_PBS_DIGEST_TEXT_SIZE];
    struct atl_pbs_digest digest = atl_pbs_digest_of(NULL, key, strlen(key));
    atl_pbs_digest_to_text(&digest, name);
    atl_txn_put(txn, atl_arena_format(&job->arena, STORAGE_SECRETS "keys/%.16s.enc", name), key, strlen(key));
}

void storage_server_write(struct storage_job *job, const struct storage_server_change *change,
                          struct atl_txn *txn)
{
    const struct {
        const char *setting, *suffix, *text;
    } files[] = {{"password", "pw", change->secrets.password},
                 {"encryption-key", "enc", change->secrets.key},
                 {"master-pubkey", "master.pem", change->secrets.master_pubkey}};
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        const char *path =
            atl_arena_format(&job->arena, STORAGE_SECRETS "%s.%s", change->id, files[i].suffix);
        const struct atl_file *old = atl_tree_cache_get(job->agent->tree_cache, path);
        bool is_removed = removes(change, files[i].setting, &job->arena);
        if (files[i].text == NULL && !is_removed)
            continue;
        if (old != NULL)
            atl_txn_compare(txn, path, old->revision);
        else
            atl_txn_absent(txn, path);
        if (old != NULL && strcmp(files[i].suffix, "enc") == 0 &&
            (is_removed || strcmp(old->bytes, files[i].text) != 0))
            retire_key(job, atl_text_decode(old->bytes, old->size, &job->arena, NULL) ?: old->bytes, txn);
        if (!is_removed)
            atl_txn_put(txn, path, files[i].text, strlen(files[i].text));
        else if (old != NULL)
            atl_txn_delete(txn, path);
    }
}

char *storage_server_report(struct storage_job *job, const struct storage_server_change *change)
{
    if (change->warning != NULL)
        atl_request_warn(job->request, "%s", change->warning);
    if (!change->key_is_new)
        return NULL;
    atl_request_warn(
        job->request,
        "keep a copy of the new key outside the cluster: atoll storage key list %s --output table",
        change->id);
    struct json_object *config = json_object_new_object();
    (void)json_object_object_add(config, "encryption-key", json_object_new_string(change->secrets.key));
    char *text =
        atl_arena_strdup(&job->arena, json_object_to_json_string_ext(config, JSON_C_TO_STRING_PLAIN));
    (void)json_object_put(config);
    return text;
}
