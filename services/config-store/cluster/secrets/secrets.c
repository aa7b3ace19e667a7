/* This node's files of the secrets that all nodes share. */
#include "cluster/secrets/secrets.h"

#include <stdlib.h>
#include <string.h>

#include "io/random.h"
#include "pure/base/number.h"
#include "tree/drivers/seal.h"

#define NEXT_GENERATION "next/generation"

static void wipe_buffer(struct atl_buf *buf)
{
    if (buf->data != NULL)
        explicit_bzero(buf->data, buf->capacity);
    atl_buf_done(buf);
}

void config_secrets_done(struct config_secrets *secrets)
{
    wipe_buffer(&secrets->ca);
    wipe_buffer(&secrets->certificate);
    wipe_buffer(&secrets->authkey);
    wipe_buffer(&secrets->priv_key);
    wipe_buffer(&secrets->ca_key);
}

static enum atl_code append_random_key(size_t size, struct atl_buf *out, struct atl_error *err)
{
    if (!atl_random_bytes(atl_buf_reserve(out, size), size))
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot get random bytes for a key");
    out->length += size;
    return ATL_OK;
}

enum atl_code config_secrets_authkey(struct atl_buf *ret_key, struct atl_error *err)
{
    return append_random_key(CONFIG_AUTHKEY_BYTES, ret_key, err);
}

/* --- generations --- */

static bool read_number(const struct config_node_files *node_files, const char *name, uint64_t *ret_number)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    if (config_node_files_read(node_files, name, &text, NULL) != ATL_OK || text.length == 0)
        return false;
    text.data[strcspn(text.data, "\n")] = '\0';
    return atl_uint_from_text(text.data, ret_number);
}

static enum atl_code write_number(const struct config_node_files *node_files, const char *name,
                                  uint64_t number, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    atl_buf_printf(&text, "%" PRIu64 "\n", number);
    return config_node_files_write(node_files, name, &text, err);
}

uint64_t config_secrets_generation(const struct config_node_files *node_files)
{
    uint64_t generation = 0;
    return read_number(node_files, CONFIG_GENERATION_FILE, &generation) ? generation : 0;
}

enum atl_code config_secrets_set_generation(const struct config_node_files *node_files, uint64_t generation,
                                            struct atl_error *err)
{
    return write_number(node_files, CONFIG_GENERATION_FILE, generation, err);
}

bool config_secrets_prepared(const struct config_node_files *node_files, uint64_t generation)
{
    uint64_t stored = 0;
    return read_number(node_files, NEXT_GENERATION, &stored) && stored == generation;
}

/* --- the next generation --- */

static enum atl_code write_next_secrets(const struct config_node_files *node_files,
                                        const struct config_secrets *secrets, struct atl_error *err)
{
    ATL_TRY(config_node_files_write(node_files, "next/ca.pem", &secrets->ca, err));
    ATL_TRY(config_node_files_write(node_files, "next/node.pem", &secrets->certificate, err));
    ATL_TRY(config_node_files_write(node_files, "next/authkey", &secrets->authkey, err));
    ATL_TRY(config_node_files_write(node_files, "next/priv.key", &secrets->priv_key, err));
    if (secrets->ca_key.length > 0)
        ATL_TRY(config_node_files_write(node_files, config_pki_next.key, &secrets->ca_key, err));
    return write_number(node_files, NEXT_GENERATION, secrets->generation, err);
}

enum atl_code config_secrets_save_next(const struct config_node_files *node_files,
                                       const struct config_secrets *secrets, struct atl_error *err)
{
    ATL_TRY(config_node_files_empty(node_files, "next", err));
    return write_next_secrets(node_files, secrets, err);
}

enum atl_code config_secrets_create(const struct config_node_files *node_files,
                                    const struct config_secrets_options *options, struct atl_error *err)
{
    struct config_secrets secrets CONFIG_SECRETS_AT_EXIT = {.generation = options->generation};
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    char *name ATL_FREE_AT_EXIT =
        atl_format("Atoll cluster %s, %" PRIu64, options->cluster, options->generation);
    ATL_TRY(config_node_files_empty(node_files, "next", err));
    ATL_TRY(config_pki_create_ca(node_files, &config_pki_next, name, err));
    ATL_TRY(config_node_files_read(node_files, config_pki_next.cert, &secrets.ca, err));
    ATL_TRY(config_pki_request(node_files, &csr, err));
    ATL_TRY(config_pki_sign(node_files, &config_pki_next, csr.data, &options->subject, &secrets.certificate,
                            err));
    ATL_TRY(config_secrets_authkey(&secrets.authkey, err));
    ATL_TRY(append_random_key(CONFIG_SEAL_KEY_SIZE, &secrets.priv_key, err));
    return write_next_secrets(node_files, &secrets, err);
}

enum atl_code config_secrets_read(const struct config_node_files *node_files, bool next,
                                  struct config_secrets *ret_secrets, struct atl_error *err)
{
    const struct config_pki_authority *authority = next ? &config_pki_next : &config_pki_current;
    struct atl_error why = {0};
    ATL_TRY(config_node_files_read(node_files, authority->cert, &ret_secrets->ca, err));
    ATL_TRY(config_node_files_read(node_files, next ? "next/authkey" : "corosync/authkey",
                                   &ret_secrets->authkey, err));
    ATL_TRY(config_node_files_read(node_files, next ? "next/priv.key" : CONFIG_SEAL_FILE,
                                   &ret_secrets->priv_key, err));
    enum atl_code code = config_node_files_read(node_files, authority->key, &ret_secrets->ca_key, &why);
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, why.text, why.coding);
}

/* --- activation --- */

/* Builds the list of trusted CAs. The first one signs. */
static void build_ca_bundle(const struct config_secrets *now, const struct config_secrets *next,
                            enum config_rotation_phase phase, struct atl_buf *out)
{
    if (phase == CONFIG_ROTATION_DROP) {
        atl_buf_text(out, next->ca.data);
    } else if (phase == CONFIG_ROTATION_USE) {
        config_bundle(next->ca.data, now->ca.data, out);
    } else {
        atl_buf_text(out, now->ca.data);
        if (strstr(now->ca.data, next->ca.data) == NULL)
            atl_buf_text(out, next->ca.data);
    }
}

/* Appends at most `max` keys, except `without`. Keys past the limit were never used for writing. */
static void add_keys(const struct atl_buf *keys, const char *without, size_t max, struct atl_buf *out)
{
    for (size_t at = 0; at + CONFIG_SEAL_KEY_SIZE <= keys->length && max > 0; at += CONFIG_SEAL_KEY_SIZE) {
        if (memcmp(keys->data + at, without, CONFIG_SEAL_KEY_SIZE) == 0)
            continue;
        atl_buf_add(out, keys->data + at, CONFIG_SEAL_KEY_SIZE);
        max--;
    }
}

static void build_key_list(const struct config_secrets *now, const struct config_secrets *next,
                           enum config_rotation_phase phase, struct atl_buf *out)
{
    const char *key = next->priv_key.data;
    if (phase == CONFIG_ROTATION_SPREAD)
        add_keys(&now->priv_key, key, CONFIG_SEAL_KEYS_MAX - 1, out);
    atl_buf_add(out, key, CONFIG_SEAL_KEY_SIZE);
    if (phase == CONFIG_ROTATION_USE)
        add_keys(&now->priv_key, key, CONFIG_SEAL_KEYS_MAX - 1, out);
}

static enum atl_code activate_secrets(const struct config_node_files *node_files,
                                      const struct config_secrets *next, struct atl_error *err)
{
    ATL_TRY(config_node_files_write(node_files, "etcd/node.pem", &next->certificate, err));
    ATL_TRY(config_node_files_write(node_files, "corosync/authkey", &next->authkey, err));
    if (next->ca_key.length > 0)
        ATL_TRY(config_node_files_write(node_files, config_pki_current.key, &next->ca_key, err));
    if (next->ca_key.length == 0)
        config_node_files_remove(node_files, config_pki_current.key); /* the old CA key is obsolete */
    return ATL_OK;
}

static enum atl_code finish_generation(const struct config_node_files *node_files, struct atl_error *err)
{
    uint64_t generation = 0;
    if (!read_number(node_files, NEXT_GENERATION, &generation))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the next generation of secrets is missing");
    ATL_TRY(config_secrets_set_generation(node_files, generation, err));
    return config_node_files_empty(node_files, "next", err);
}

enum atl_code config_secrets_apply(const struct config_node_files *node_files,
                                   enum config_rotation_phase phase, struct atl_error *err)
{
    struct config_secrets now CONFIG_SECRETS_AT_EXIT = {.generation = 0};
    struct config_secrets next CONFIG_SECRETS_AT_EXIT = {.generation = 0};
    struct atl_buf ca ATL_BUF_AT_EXIT = {0};
    struct atl_buf keys ATL_BUF_AT_EXIT = {0};
    atl_assert(phase > CONFIG_ROTATION_DONE);
    atl_assert(phase < CONFIG_ROTATION_PHASES);
    ATL_TRY(config_secrets_read(node_files, false, &now, err));
    ATL_TRY(config_secrets_read(node_files, true, &next, err));
    ATL_TRY(config_node_files_read(node_files, "next/node.pem", &next.certificate, err));
    if (next.priv_key.length != CONFIG_SEAL_KEY_SIZE)
        return atl_fail(err, ATL_E_INVALID, NULL, "next/priv.key is not a valid key");
    build_ca_bundle(&now, &next, phase, &ca);
    build_key_list(&now, &next, phase, &keys);
    enum atl_code code = config_node_files_write(node_files, config_pki_current.cert, &ca, err);
    if (code == ATL_OK)
        code = config_node_files_write(node_files, CONFIG_SEAL_FILE, &keys, err);
    explicit_bzero(keys.data, keys.capacity);
    if (code == ATL_OK && phase >= CONFIG_ROTATION_USE)
        code = activate_secrets(node_files, &next, err);
    return code == ATL_OK && phase == CONFIG_ROTATION_DROP ? finish_generation(node_files, err) : code;
}
