/* Encryption of the files below priv/. */
#include "tree/drivers/seal.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/random.h"
#include "pure/base/text.h"

constexpr int TAG_SIZE = 16;
constexpr int MARK_SIZE = 4;
static const uint8_t mark[MARK_SIZE] = {'A', 'T', 'L', 1};
static_assert(CONFIG_SEAL_OVERHEAD == MARK_SIZE + CONFIG_SEAL_NONCE_SIZE + TAG_SIZE, "the envelope");

/* --- the key ------------------------------------------------------------------------------------------ */

enum atl_code config_seal_save_key(const char *path, const uint8_t key[CONFIG_SEAL_KEY_SIZE],
                                   struct atl_error *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return atl_fail(err, errno == EEXIST ? ATL_E_EXISTS : ATL_E_IO, NULL, "cannot create '%s': %s", path,
                        strerror(errno));
    bool good = atl_write_all(fd, key, CONFIG_SEAL_KEY_SIZE) && fsync(fd) == 0;
    int why = errno;
    good = close(fd) == 0 && good;
    if (good)
        return ATL_OK;
    (void)unlink(path); /* do not leave a partial key */
    return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", path, strerror(why));
}

enum atl_code config_seal_create_key(const char *path, struct atl_error *err)
{
    uint8_t key[CONFIG_SEAL_KEY_SIZE];
    atl_random_bytes_or_abort(key, sizeof key);
    enum atl_code code = config_seal_save_key(path, key, err);
    explicit_bzero(key, sizeof key);
    return code;
}

enum atl_code config_seal_load(const char *path, struct config_seal *ret_seal, struct atl_error *err)
{
    uint8_t bytes[CONFIG_SEAL_KEYS_MAX * CONFIG_SEAL_KEY_SIZE + 1];
    if (path == NULL) {
        *ret_seal = (struct config_seal){.on = false};
        return ATL_OK;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the key '%s': %s", path, strerror(errno));
    ssize_t got = atl_read_all(fd, bytes, sizeof bytes);
    (void)close(fd); /* it was only read */
    bool good = got > 0 && got % CONFIG_SEAL_KEY_SIZE == 0 && got < (ssize_t)sizeof bytes;
    if (good) {
        ret_seal->on = true;
        ret_seal->other_count = (size_t)got / CONFIG_SEAL_KEY_SIZE - 1;
        memcpy(ret_seal->key, bytes, CONFIG_SEAL_KEY_SIZE);
        memcpy(ret_seal->others, bytes + CONFIG_SEAL_KEY_SIZE, (size_t)got - CONFIG_SEAL_KEY_SIZE);
    }
    explicit_bzero(bytes, sizeof bytes);
    if (!good)
        return atl_fail(err, ATL_E_INVALID, NULL, "the key '%s' does not have %d bytes", path,
                        CONFIG_SEAL_KEY_SIZE);
    return ATL_OK;
}

/* --- the envelope ------------------------------------------------------------------------------------- */

bool config_seal_covers(const struct config_seal *seal, const char *path)
{
    return seal->on && atl_text_begins(path, "priv/");
}

static void abort_on_failure(int done)
{
    if (done != 1)
        abort(); /* only an allocation failure can cause this */
}

/* Authenticates the epoch and the path along with the content. */
static void add_associated_data(EVP_CIPHER_CTX *context, const struct config_sealed *file,
                                int (*update)(EVP_CIPHER_CTX *, unsigned char *, int *, const unsigned char *,
                                              int))
{
    uint8_t epoch[8];
    int length = 0;
    for (size_t i = 0; i < sizeof epoch; i++)
        epoch[i] = (uint8_t)(file->epoch >> (56 - 8 * i));
    abort_on_failure(update(context, NULL, &length, epoch, sizeof epoch));
    abort_on_failure(update(context, NULL, &length, (const uint8_t *)file->path, (int)strlen(file->path)));
}

uint8_t *config_seal_with(const struct config_seal *seal, const struct config_sealed *plain,
                          const uint8_t nonce[CONFIG_SEAL_NONCE_SIZE], struct atl_arena *arena)
{
    atl_assert(seal->on);
    atl_assert(plain->size < INT32_MAX);
    uint8_t *sealed = atl_arena_alloc(arena, plain->size + CONFIG_SEAL_OVERHEAD);
    uint8_t *text = sealed + MARK_SIZE + CONFIG_SEAL_NONCE_SIZE;
    int length = 0;
    memcpy(sealed, mark, MARK_SIZE);
    memcpy(sealed + MARK_SIZE, nonce, CONFIG_SEAL_NONCE_SIZE);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    abort_on_failure(context != NULL);
    abort_on_failure(EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), NULL, seal->key, nonce));
    add_associated_data(context, plain, EVP_EncryptUpdate);
    if (plain->size > 0)
        abort_on_failure(EVP_EncryptUpdate(context, text, &length, plain->bytes, (int)plain->size));
    abort_on_failure(EVP_EncryptFinal_ex(context, text + length, &length));
    abort_on_failure(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, text + plain->size));
    EVP_CIPHER_CTX_free(context);
    return sealed;
}

void config_seal_close(const struct config_seal *seal, struct config_sealed *file, struct atl_arena *arena)
{
    uint8_t nonce[CONFIG_SEAL_NONCE_SIZE];
    if (!config_seal_covers(seal, file->path))
        return;
    atl_random_bytes_or_abort(nonce, sizeof nonce);
    file->bytes = config_seal_with(seal, file, nonce, arena);
    file->size += CONFIG_SEAL_OVERHEAD;
}

static bool decrypt_file(const uint8_t *key, const struct config_sealed *file, uint8_t *plain, size_t size)
{
    const uint8_t *nonce = file->bytes + MARK_SIZE;
    const uint8_t *text = nonce + CONFIG_SEAL_NONCE_SIZE;
    uint8_t tag[TAG_SIZE];
    int length = 0;
    memcpy(tag, text + size, TAG_SIZE);
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    abort_on_failure(context != NULL);
    abort_on_failure(EVP_DecryptInit_ex(context, EVP_aes_256_gcm(), NULL, key, nonce));
    add_associated_data(context, file, EVP_DecryptUpdate);
    if (size > 0)
        abort_on_failure(EVP_DecryptUpdate(context, plain, &length, text, (int)size));
    abort_on_failure(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, tag));
    bool good = EVP_DecryptFinal_ex(context, plain + length, &length) == 1;
    EVP_CIPHER_CTX_free(context);
    return good;
}

enum atl_code config_seal_open(const struct config_seal *seal, struct config_sealed *file,
                               struct atl_arena *arena, struct atl_error *err)
{
    if (!atl_text_begins(file->path, "priv/"))
        return ATL_OK;
    bool marked = file->size >= CONFIG_SEAL_OVERHEAD && memcmp(file->bytes, mark, MARK_SIZE) == 0;
    if (!seal->on && !marked)
        return ATL_OK;
    if (!seal->on)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is encrypted, and there is no key", file->path);
    if (!marked || file->size - CONFIG_SEAL_OVERHEAD >= INT32_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not encrypted, but must be", file->path);
    size_t size = file->size - CONFIG_SEAL_OVERHEAD;
    uint8_t *plain = atl_arena_alloc(arena, size + 1);
    bool opened = decrypt_file(seal->key, file, plain, size);
    for (size_t i = 0; !opened && i < seal->other_count; i++)
        opened = decrypt_file(seal->others[i], file, plain, size);
    if (!opened)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot decrypt '%s' with this node's key", file->path);
    plain[size] = '\0';
    file->bytes = plain;
    file->size = size;
    return ATL_OK;
}
