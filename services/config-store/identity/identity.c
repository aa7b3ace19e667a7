/* Signing keys, and the tickets, CSRF tokens and assertions that they sign. */
#include "identity/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <liboath/oath.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/store/v1/identity.msg.h"
#include "core/identity/encoding.h"
#include "identity/helper.h"
#include "identity/rpc_realms.h"
#include "identity/shadow.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/access/assertion.h"

constexpr int RSA_BITS = 2048;

struct config_identity {
    struct config_service *config;
    struct config_checker *checker;
    struct config_helpers *helpers;
    struct config_shadow *shadow;
    struct atl_throttle confirmations; /* wrong passwords of users who are logged in */
    struct config_sync_scheduler *scheduler;
    uint8_t *private_der; /* signs tickets */
    size_t private_size;
    uint8_t *public_der;
    size_t public_size;
    uint8_t csrf_key[ATL_CSRF_KEY_SIZE];
    uint8_t node_key[ATL_KEY_SIZE];
};

/* --- first start
 * -------------------------------------------------------------------------------------------- */

static void add_put(struct config_txn *txn, struct config_op *ops, const char *path, const void *bytes,
                    size_t size)
{
    ops[txn->op_count++] = (struct config_op){.kind = CONFIG_PUT, .path = path, .bytes = bytes, .size = size};
}

static char *bio_text(BIO *bio, struct atl_arena *arena)
{
    char *data = NULL;
    long size = BIO_get_mem_data(bio, &data);
    return atl_arena_strndup(arena, data, (size_t)size);
}

/* Generates an RSA key pair as PEM. */
static enum atl_code generate_ticket_key(struct atl_arena *arena, char **ret_private, char **ret_public,
                                         struct atl_error *err)
{
    EVP_PKEY *pkey = EVP_RSA_gen(RSA_BITS);
    BIO *private_bio = BIO_new(BIO_s_mem());
    BIO *public_bio = BIO_new(BIO_s_mem());
    bool ok = pkey != NULL && private_bio != NULL && public_bio != NULL &&
              PEM_write_bio_PrivateKey(private_bio, pkey, NULL, NULL, 0, NULL, NULL) == 1 &&
              PEM_write_bio_PUBKEY(public_bio, pkey) == 1;
    if (ok) {
        *ret_private = bio_text(private_bio, arena);
        *ret_public = bio_text(public_bio, arena);
    }
    BIO_free(private_bio);
    BIO_free(public_bio);
    EVP_PKEY_free(pkey);
    return ok ? ATL_OK : atl_fail(err, ATL_E_INTERNAL, NULL, "cannot create the key that signs tickets");
}

static enum atl_code read_node_key(int fd, const char *path, uint8_t key[ATL_KEY_SIZE], struct atl_error *err)
{
    ssize_t got = atl_read_all(fd, key, ATL_KEY_SIZE);
    return got == ATL_KEY_SIZE
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "'%s' is not a key of %d bytes", path, ATL_KEY_SIZE);
}

static enum atl_code create_node_key(const char *path, uint8_t key[ATL_KEY_SIZE], struct atl_error *err)
{
    const struct atl_fs_replace_options durable = {.sync = true, .sync_folder = true};
    atl_random_bytes_or_abort(key, ATL_KEY_SIZE);
    return atl_fs_replace(path, key, ATL_KEY_SIZE, &durable, err);
}

/* The node's key is not in the tree: it never leaves the host. */
static enum atl_code load_node_key(struct config_identity *identity, struct atl_error *err)
{
    const char *dir = identity->config->program->state_dir;
    char *path ATL_FREE_AT_EXIT = atl_format("%s/node.key", dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return create_node_key(path, identity->node_key, err);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    enum atl_code code = read_node_key(fd, path, identity->node_key, err);
    (void)close(fd);
    return code;
}

static void on_stored(const struct config_store_result *result, void *user)
{
    *(struct config_store_result *)user = *result;
}

static void publish_node_key(struct config_identity *identity, struct config_txn *txn, struct config_op *ops,
                             struct atl_arena *arena)
{
    uint8_t public_key[ATL_KEY_SIZE];
    atl_assertion_public(identity->node_key, public_key);
    ProtobufCBinaryData key = {.data = public_key, .len = sizeof public_key};
    auto keys = pb_store_node_keys();
    keys.n_ed25519 = 1;
    keys.ed25519 = &key;
    size_t size = atoll__store__v1__node_keys__get_packed_size(&keys);
    uint8_t *bytes = atl_arena_alloc(arena, size);
    (void)atoll__store__v1__node_keys__pack(&keys, bytes);
    const char *path = atl_arena_format(arena, ".state/key/%s", identity->config->program->node);
    const struct config_file *file = config_tree_get(config_store_tree(identity->config->store), path);
    if (file == NULL || file->size != size || memcmp(file->bytes, bytes, size) != 0)
        add_put(txn, ops, path, bytes, size);
}

enum atl_code config_identity_new_keys(struct atl_arena *arena, struct config_op *ops, size_t *ret_count,
                                       struct atl_error *err)
{
    struct config_txn txn = {.ops = ops};
    char *private_pem = NULL;
    char *public_pem = NULL;
    uint8_t *csrf = atl_arena_alloc(arena, ATL_CSRF_KEY_SIZE);
    ATL_TRY(generate_ticket_key(arena, &private_pem, &public_pem, err));
    atl_assert(private_pem != NULL);
    atl_assert(public_pem != NULL);
    atl_random_bytes_or_abort(csrf, ATL_CSRF_KEY_SIZE);
    add_put(&txn, ops, CONFIG_TICKET_KEY, private_pem, strlen(private_pem));
    add_put(&txn, ops, CONFIG_TICKET_PUB, public_pem, strlen(public_pem));
    add_put(&txn, ops, CONFIG_CSRF_KEY, csrf, ATL_CSRF_KEY_SIZE);
    *ret_count = txn.op_count;
    return ATL_OK;
}

static enum atl_code create_missing_files(struct config_identity *identity, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct config_tree *tree = config_store_tree(identity->config->store);
    struct config_op ops[8];
    struct config_txn txn = {.ops = ops};
    char *private_pem = NULL;
    char *public_pem = NULL;
    if (config_tree_get(tree, CONFIG_TICKET_KEY) == NULL) {
        ATL_TRY(generate_ticket_key(&arena, &private_pem, &public_pem, err));
        atl_assert(private_pem != NULL);
        atl_assert(public_pem != NULL);
        add_put(&txn, ops, CONFIG_TICKET_KEY, private_pem, strlen(private_pem));
        add_put(&txn, ops, CONFIG_TICKET_PUB, public_pem, strlen(public_pem));
    }
    uint8_t csrf[ATL_CSRF_KEY_SIZE];
    atl_random_bytes_or_abort(csrf, sizeof csrf);
    if (config_tree_get(tree, CONFIG_CSRF_KEY) == NULL)
        add_put(&txn, ops, CONFIG_CSRF_KEY, csrf, sizeof csrf);
    static const char users[] = "user:root@pam:1:0::::::\n";
    if (config_tree_get(tree, CONFIG_USERS) == NULL)
        add_put(&txn, ops, CONFIG_USERS, users, sizeof users - 1);
    publish_node_key(identity, &txn, ops, &arena);
    if (txn.op_count == 0)
        return ATL_OK;
    struct config_store_result result = {0};
    config_store_txn(identity->config->store, &txn, NULL, on_stored, &result);
    config_store_wait_idle(identity->config->store);
    if (result.code != ATL_OK && err != NULL)
        *err = result.error;
    return result.code;
}

/* --- loading keys from the tree ------------------------------------------------------------------------- */

static enum atl_code load_ticket_key(struct config_identity *identity, const struct config_file *file,
                                     struct atl_error *err)
{
    BIO *bio = file != NULL ? BIO_new_mem_buf(file->bytes, (int)file->size) : NULL;
    EVP_PKEY *pkey = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL) : NULL;
    uint8_t *private_der = NULL;
    uint8_t *public_der = NULL;
    int private_size = pkey != NULL ? i2d_PrivateKey(pkey, &private_der) : -1;
    int public_size = pkey != NULL ? i2d_PUBKEY(pkey, &public_der) : -1;
    BIO_free(bio);
    EVP_PKEY_free(pkey);
    if (private_size <= 0 || public_size <= 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' holds no private key", CONFIG_TICKET_KEY);
    OPENSSL_free(identity->private_der);
    OPENSSL_free(identity->public_der);
    identity->private_der = private_der;
    identity->private_size = (size_t)private_size;
    identity->public_der = public_der;
    identity->public_size = (size_t)public_size;
    return ATL_OK;
}

static enum atl_code load_csrf_key(struct config_identity *identity, const struct config_file *file,
                                   struct atl_error *err)
{
    if (file == NULL || file->size != ATL_CSRF_KEY_SIZE)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a key of %d bytes", CONFIG_CSRF_KEY,
                        ATL_CSRF_KEY_SIZE);
    memcpy(identity->csrf_key, file->bytes, ATL_CSRF_KEY_SIZE);
    return ATL_OK;
}

/* Reloads a key that any node has replaced. */
static void on_change(const char *path, const struct config_file *file, void *user)
{
    struct config_identity *identity = user;
    struct atl_error error = {0};
    enum atl_code code = ATL_OK;
    config_sync_scheduler_notice(identity->scheduler, path);
    if (strcmp(path, CONFIG_TICKET_KEY) == 0)
        code = load_ticket_key(identity, file, &error);
    else if (strcmp(path, CONFIG_CSRF_KEY) == 0)
        code = load_csrf_key(identity, file, &error);
    if (code != ATL_OK)
        atl_log(ATL_ERROR, "key-not-read", "%s; keeping the previous key", error.text);
}

static const struct config_file *key_file(const struct config_identity *identity, const char *path)
{
    return config_tree_get(config_store_tree(identity->config->store), path);
}

enum atl_code config_identity_open(struct config_service *config, const char *pam_helper,
                                   struct config_identity **ret_identity, struct atl_error *err)
{
    struct config_identity *identity = atl_new0(struct config_identity);
    identity->config = config;
    enum atl_code code = load_node_key(identity, err);
    if (code == ATL_OK)
        code = create_missing_files(identity, err);
    if (code == ATL_OK)
        code = load_ticket_key(identity, key_file(identity, CONFIG_TICKET_KEY), err);
    if (code == ATL_OK)
        code = load_csrf_key(identity, key_file(identity, CONFIG_CSRF_KEY), err);
    if (code == ATL_OK && oath_init() != OATH_OK)
        code = atl_fail(err, ATL_E_INTERNAL, NULL, "cannot initialise liboath");
    if (code != ATL_OK) {
        config_identity_free(&identity);
        return code;
    }
    identity->checker = config_checker_new(config->loop, pam_helper);
    identity->helpers = config_helpers_new(config->loop);
    identity->shadow = config_shadow_new(config, pam_helper);
    identity->scheduler = config_sync_scheduler_new(config);
    config_store_on_commit(config->store, on_change, NULL, identity);
    *ret_identity = identity;
    return ATL_OK;
}

void config_identity_free(struct config_identity **pointer)
{
    struct config_identity *identity = *pointer;
    *pointer = NULL;
    if (identity == NULL)
        return;
    config_checker_free(&identity->checker);
    config_helpers_free(&identity->helpers);
    config_shadow_free(&identity->shadow);
    config_sync_scheduler_free(&identity->scheduler);
    OPENSSL_clear_free(identity->private_der, identity->private_size);
    OPENSSL_free(identity->public_der);
    explicit_bzero(identity, sizeof *identity);
    free(identity);
}

struct atl_throttle *config_identity_confirmations(struct config_identity *identity)
{
    return &identity->confirmations;
}

struct config_checker *config_identity_checker(struct config_identity *identity)
{
    return identity->checker;
}

struct config_shadow *config_identity_shadow(struct config_identity *identity)
{
    return identity->shadow;
}

struct config_helpers *config_identity_helpers(struct config_identity *identity)
{
    return identity->helpers;
}

struct config_signer config_identity_signer(const struct config_identity *identity, struct atl_arena *arena)
{
    return (struct config_signer){.key = identity->csrf_key, .now = atl_clock_wall_seconds(), .arena = arena};
}

/* --- signing and verifying ------------------------------------------------------------------------------ */

char *config_identity_ticket(struct config_identity *identity, const char *user, uint64_t session,
                             struct atl_arena *arena)
{
    const struct atl_ticket_key key = {.der = {.data = identity->private_der, .size = identity->private_size},
                                       .acl = atl_authorizer_acl(identity->config->authorizer),
                                       .session = session};
    return atl_ticket_create("PVE", user, atl_clock_wall_seconds(), key, arena);
}

char *config_identity_csrf(struct config_identity *identity, const char *user, struct atl_arena *arena)
{
    return atl_csrf_create(user, atl_clock_wall_seconds(), identity->csrf_key, arena);
}

bool config_identity_csrf_valid(struct config_identity *identity, const char *text, const char *user)
{
    return atl_csrf_valid(text, user, atl_clock_wall_seconds(), identity->csrf_key);
}

enum atl_code config_identity_ticket_user(struct config_identity *identity, const char *ticket,
                                          struct atl_arena *arena, const char **ret_user,
                                          struct atl_error *err)
{
    const struct atl_ticket_key key = {.der = {.data = identity->public_der, .size = identity->public_size},
                                       .acl = atl_authorizer_acl(identity->config->authorizer)};
    if (atl_authorizer_is_logged_out(identity->config->authorizer, atl_ticket_logout_id(ticket)))
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "invalid ticket");
    return atl_ticket_check(ticket, "PVE", atl_clock_wall_seconds(), key, arena, ret_user, err);
}

const uint8_t *config_identity_assert(struct config_identity *identity, struct atl_assertion *assertion,
                                      struct atl_arena *arena, size_t *ret_size)
{
    struct atl_revision revision = config_store_revision(identity->config->store);
    const char *id = assertion->user;
    if (assertion->token != NULL)
        id = atl_arena_format(arena, "%s!%s", id, assertion->token);
    assertion->stamp = atl_acl_stamp(atl_authorizer_acl(identity->config->authorizer), id);
    assertion->node = identity->config->program->node;
    assertion->issued = atl_clock_wall_seconds();
    assertion->expires = assertion->issued + ATL_ASSERTION_LIFE;
    assertion->epoch = revision.epoch;
    assertion->number = revision.number;
    atl_random_bytes_or_abort(assertion->nonce, sizeof assertion->nonce);
    return atl_assertion_sign(assertion, identity->node_key, arena, ret_size);
}

char *config_new_nonce(struct atl_arena *arena)
{
    uint8_t bytes[32];
    atl_random_bytes_or_abort(bytes, sizeof bytes);
    return config_base64url(bytes, sizeof bytes, arena);
}

uint64_t config_new_stamp(void)
{
    uint64_t bits = 0;
    atl_random_bytes_or_abort(&bits, sizeof bits);
    return (bits >> 16) + 1;
}
