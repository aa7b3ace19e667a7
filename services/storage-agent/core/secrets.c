/* The secrets of storages; see secrets.h. */
#include "core/secrets.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int SHORT_FINGERPRINT = 8 * 3 - 1;

static bool ends_with(const char *text, const char *ending)
{
    size_t length = strlen(text);
    return length > strlen(ending) && strcmp(text + length - strlen(ending), ending) == 0;
}

const char *storage_credential_path(const char *type, const char *id,
                                    const Atoll__Storage__V1__Config *settings, struct atl_arena *arena)
{
    switch (atl_storage_type_of(type)->credential) {
    case ATL_STORAGE_CEPH_KEYRING:
        return atl_arena_format(arena, STORAGE_CEPH_SECRETS "%s.keyring", id);
    case ATL_STORAGE_CEPH_SECRET:
        return atl_arena_format(arena, STORAGE_CEPH_SECRETS "%s.secret", id);
    case ATL_STORAGE_SSH_KEY:
        if (settings == NULL || settings->portal == NULL)
            return NULL;
        return atl_arena_format(arena, STORAGE_ZFS_SECRETS "%s_id_rsa", settings->portal);
    case ATL_STORAGE_PASSWORD:
        return atl_arena_format(arena, STORAGE_SECRETS "%s.pw", id);
    case ATL_STORAGE_NO_CREDENTIAL:
        break;
    }
    return NULL;
}

/* ssh refuses a key with the line ends of Windows. */
static const char *without_returns(char *text)
{
    char *to = text;
    for (const char *at = text; *at != '\0'; at++)
        if (*at != '\r')
            *to++ = *at;
    *to = '\0';
    return text;
}

/* A secret that is not UTF-8 keeps its bytes, so that it never counts as missing. */
static char *read_secret(const void *bytes, size_t size, struct atl_arena *arena)
{
    return atl_text_decode(bytes, size, arena, NULL) ?: atl_arena_strndup(arena, bytes, size);
}

const char *storage_credential_read(const char *type, const void *bytes, size_t size, struct atl_arena *arena)
{
    static const char key[] = "password=";
    char *text = read_secret(bytes, size, arena);
    if (atl_storage_type_of(type)->is_ceph)
        return text;
    if (atl_storage_type_of(type)->credential == ATL_STORAGE_SSH_KEY)
        return without_returns(text);
    text[strcspn(text, "\r\n")] = '\0';
    return atl_text_begins(text, key) ? text + sizeof key - 1 : text;
}

void storage_secrets_add(struct storage_config *config, const char *path, const void *bytes, size_t size,
                         struct atl_arena *arena)
{
    const char *name = path + strlen(STORAGE_SECRETS);
    struct storage_keyring *keyring = config->keyring;
    char *text = read_secret(bytes, size, arena);
    if (ends_with(name, ".enc")) {
        ATL_APPEND(arena, keyring->keys, keyring->count, &keyring->capacity,
                   (struct storage_key){.text = text, .is_retired = strchr(name, '/') != NULL});
    }
    for (size_t i = 0; i < config->count; i++) {
        struct storage_definition *storage = &config->storages[i];
        size_t length = strlen(storage->id);
        if (strncmp(name, storage->id, length) != 0)
            continue;
        if (strcmp(name + length, ".pw") == 0) {
            text[strcspn(text, "\r\n")] = '\0';
            storage->secrets.password = text;
        } else if (strcmp(name + length, ".enc") == 0) {
            storage->secrets.key = text;
        } else if (strcmp(name + length, ".master.pem") == 0) {
            storage->secrets.master_pubkey = text;
        }
    }
}

enum atl_code storage_key_fingerprint(const char *key, char ret_text[ATL_PBS_FINGERPRINT_TEXT_SIZE],
                                      struct atl_error *err)
{
    struct atl_pbs_key parsed;
    enum atl_code code = atl_pbs_key_from_text(key, NULL, &parsed, NULL);
    if (code == ATL_E_UNAUTHENTICATED)
        return atl_fail(err, ATL_E_INVALID, "encryption-key",
                        "a storage cannot use a key file with a passphrase");
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "encryption-key", "give autogen or the text of a key file");
    atl_pbs_fingerprint_to_text(&parsed.fingerprint, ret_text);
    atl_pbs_key_done(&parsed);
    return ATL_OK;
}

const char *storage_key_find(const struct storage_keyring *keyring, const char *fingerprint)
{
    char own[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    size_t length = strlen(fingerprint);
    for (size_t i = 0; length >= SHORT_FINGERPRINT && i < keyring->count; i++)
        if (storage_key_fingerprint(keyring->keys[i].text, own, NULL) == ATL_OK &&
            strncasecmp(own, fingerprint, length) == 0)
            return keyring->keys[i].text;
    return NULL;
}

enum atl_code storage_key_for_backups(const struct storage_definition *storage, const char **ret_key,
                                      struct atl_error *err)
{
    char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    const char *key = storage->secrets.key;
    *ret_key = key;
    if (key != NULL ? storage_key_fingerprint(key, fingerprint, NULL) == ATL_OK
                    : storage_settings(storage)->encryption_key == NULL)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "storage '%s' encrypts its backups, but " STORAGE_SECRETS
        "%s.enc is missing or damaged; set encryption-key, or delete that setting to stop encrypting",
        storage->id, storage->id);
}

const char *storage_namespace_of(const char *corosync_conf, const char *node, struct atl_arena *arena)
{
    struct atl_lines lines = {.rest = atl_arena_strdup(arena, corosync_conf ?: "")};
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(atl_text_trim(line), &key, &value);
        if (strcmp(key, "cluster_name") == 0 && value[0] != '\0')
            return value;
    }
    return node;
}
