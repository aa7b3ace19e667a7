/* Makes, stores and publishes the keys of WireGuard. core/zones/wireguard_keys.c decides which. */
#include <openssl/evp.h>
#include <string.h>

#include "atoll/cluster/v1/work.atl.h"
#include "atoll/sdn/v1/config.msg.h"
#include "core/zones/wireguard.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/codec/pack.h"
#include "zones/state.h"

constexpr atl_ns PUBLISH_TIMEOUT = 10 * ATL_SECOND;
constexpr int KEY_FILE_MAX = 1 << 20;

static const void *read_message(const struct sdn *sdn, const char *path, const struct atl_message *table,
                                struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, path);
    return file != NULL ? atl_unpack(table, file->bytes, file->size, arena) : NULL;
}

void sdn_keys_read(const struct sdn *sdn, struct sdn_node_facts *facts, struct atl_arena *arena)
{
    facts->published = read_message(sdn, SDN_KEYS_PATH, &atl_msg_sdn_v1_FabricKeys, arena);
}

static bool is_stored(ProtobufCBinaryData wanted, const char *bytes, size_t size)
{
    return wanted.len == size && (size == 0 || memcmp(wanted.data, bytes, size) == 0);
}

static enum atl_code generate_pair(Atoll__Sdn__V1__FabricKey *pair, struct atl_arena *arena,
                                   struct atl_error *err)
{
    uint8_t *secret = atl_arena_alloc(arena, SDN_KEY_BYTES);
    uint8_t *known = atl_arena_alloc(arena, SDN_KEY_BYTES);
    size_t size = SDN_KEY_BYTES;
    atl_random_bytes_or_abort(secret, SDN_KEY_BYTES);
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, SDN_KEY_BYTES);
    const bool is_made = key != NULL && EVP_PKEY_get_raw_public_key(key, known, &size) == 1;
    EVP_PKEY_free(key);
    if (!is_made)
        return atl_fail(err, ATL_E_IO, NULL, "OpenSSL cannot make a key for fabric %s", pair->fabric);
    pb_sdn_fabric_key_set_private_key(pair, secret, SDN_KEY_BYTES);
    pb_sdn_fabric_key_set_public_key(pair, known, SDN_KEY_BYTES);
    return ATL_OK;
}

/* A damaged file counts as empty, so the node makes new keys. */
static enum atl_code update_held(const struct sdn *sdn, struct sdn_pass *pass, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf stored = {0};
    struct atl_arena *arena = &pass->arena;
    const char *path = atl_arena_format(arena, "%s/wireguard.keys", sdn->state_folder);
    const Atoll__Cluster__V1__Rotation *rotation =
        read_message(sdn, SDN_ROTATION_PATH, &atl_msg_cluster_v1_Rotation, arena);
    const enum atl_code code = atl_fs_read(path, KEY_FILE_MAX, NULL, &stored, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    if (stored.length > 0)
        pass->facts.held =
            (const void *)atl_unpack(&atl_msg_sdn_v1_FabricKeys, stored.data, stored.length, arena);

    Atoll__Sdn__V1__FabricKeys *keys = sdn_keys_to_hold(&pass->snapshot->config, &pass->facts,
                                                        rotation != NULL ? rotation->generation : 0, arena);
    for (size_t i = 0; i < keys->n_key; i++)
        if (!keys->key[i]->has_private_key)
            ATL_TRY(generate_pair(keys->key[i], arena, err));
    pass->facts.held = keys;
    const ProtobufCBinaryData bytes = atl_pack(&keys->base, arena);
    return is_stored(bytes, stored.data, stored.length)
               ? ATL_OK
               : atl_fs_replace(path, bytes.data, bytes.len, NULL, err);
}

static void on_keys_sent(const struct atl_txn_result *result, void *)
{
    (void)result; /* a change of the file starts the next pass, which compares again */
}

enum atl_code sdn_keys_provide(const struct sdn *sdn, struct sdn_pass *pass, struct atl_error *err)
{
    ATL_TRY(update_held(sdn, pass, err));
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, SDN_KEYS_PATH);
    const ProtobufCBinaryData bytes = atl_pack(
        &sdn_keys_to_publish(&pass->snapshot->config, &pass->facts, &pass->arena)->base, &pass->arena);
    pass->awaits_keys = !is_stored(bytes, file != NULL ? file->bytes : NULL, file != NULL ? file->size : 0);
    if (!pass->awaits_keys)
        return ATL_OK;

    struct atl_txn txn;
    atl_txn_init(&txn);
    (void)sdn_file_compare(pass->zones, SDN_KEYS_PATH, &txn);
    atl_txn_put(&txn, SDN_KEYS_PATH, (const char *)bytes.data, bytes.len);
    atl_txn_send(sdn->bus, &txn, PUBLISH_TIMEOUT, on_keys_sent, NULL);
    atl_txn_done(&txn);
    return ATL_OK;
}
