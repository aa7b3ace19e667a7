/* Encryption of the files below priv/. */
#include "atl_test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "tree/drivers/seal.h"

static struct atl_error err;
static struct config_seal seal;
static const uint8_t nonce[CONFIG_SEAL_NONCE_SIZE] = {100, 101, 102, 103, 104, 105,
                                                      106, 107, 108, 109, 110, 111};

static int set_up(void **)
{
    seal.on = true;
    for (size_t i = 0; i < sizeof seal.key; i++)
        seal.key[i] = (uint8_t)i;
    return 0;
}

static void assert_hex(const uint8_t *bytes, size_t size, const char *hex)
{
    char *text ATL_FREE_AT_EXIT = atl_alloc0(2 * size + 1);
    for (size_t i = 0; i < size; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    assert_string_equal(text, hex);
}

/* The expected bytes come from another implementation of AES-GCM. */
static void the_envelope_is_as_written_down(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    static const char text[] = "alice:$argon2id$x\n";
    const struct config_sealed plain = {.epoch = 0x0102030405060708,
                                        .path = "priv/shadow.cfg",
                                        .bytes = (const uint8_t *)text,
                                        .size = sizeof text - 1};
    assert_hex(config_seal_with(&seal, &plain, nonce, &arena), plain.size + CONFIG_SEAL_OVERHEAD,
               "41544c016465666768696a6b6c6d6e6f2977b7051cd372ff4c"
               "053086e80c0ed93ac876f129484a130823f9ee3dc684324900");
    const struct config_sealed empty = {
        .epoch = 1, .path = "priv/e", .bytes = (const uint8_t *)"", .size = 0};
    assert_hex(config_seal_with(&seal, &empty, nonce, &arena), CONFIG_SEAL_OVERHEAD,
               "41544c016465666768696a6b6c6d6e6fdf61748f40abc3e318472a5afdbbf206");
}

static struct config_sealed seal_text(const char *path, const char *text, struct atl_arena *arena)
{
    struct config_sealed file = {
        .epoch = 5, .path = path, .bytes = (const uint8_t *)text, .size = strlen(text)};
    config_seal_close(&seal, &file, arena);
    return file;
}

static void a_sealed_file_opens_only_at_its_own_path(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct config_sealed sealed = seal_text("priv/a", "secret", &arena);
    struct config_sealed file = sealed;
    assert_atl_ok(config_seal_open(&seal, &file, &arena, &err), &err);
    assert_int_equal(file.size, 6);
    assert_memory_equal(file.bytes, "secret", 6);
    file = sealed;
    file.path = "priv/b";
    assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "priv/b"));
    file = sealed;
    file.epoch++;
    assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
    struct config_seal other = seal;
    other.key[31] ^= 1;
    file = sealed;
    assert_int_equal(config_seal_open(&other, &file, &arena, &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "priv/a"));
    other.on = false;
    assert_int_equal(config_seal_open(&other, &file, &arena, &err), ATL_E_INVALID);
    file = (struct config_sealed){.epoch = 5, .path = "priv/a", .bytes = (const uint8_t *)"plain", .size = 5};
    assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
}

static void several_keys_open_and_the_first_seals(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_seal new = seal;
    new.key[0] ^= 1;
    struct config_seal both = new;
    both.other_count = 1;
    memcpy(both.others[0], seal.key, sizeof seal.key);
    struct config_sealed old_file = seal_text("priv/a", "secret", &arena);
    struct config_sealed file = old_file;
    assert_atl_ok(config_seal_open(&both, &file, &arena, &err), &err);
    assert_memory_equal(file.bytes, "secret", 6);
    config_seal_close(&both, &file, &arena);
    struct config_sealed written = file;
    assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
    assert_atl_ok(config_seal_open(&new, &written, &arena, &err), &err);
    assert_memory_equal(written.bytes, "secret", 6);
    assert_int_equal(config_seal_open(&new, &old_file, &arena, &err), ATL_E_INVALID);
}

static void write_keys(const char *path, size_t size)
{
    uint8_t bytes[CONFIG_SEAL_KEYS_MAX * CONFIG_SEAL_KEY_SIZE + CONFIG_SEAL_KEY_SIZE] = {0};
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i / CONFIG_SEAL_KEY_SIZE);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
}

static void a_file_may_hold_some_keys(void **)
{
    char dir[] = "/tmp/atl-seal-XXXXXX";
    struct config_seal read;
    assert_non_null(mkdtemp(dir));
    char *path ATL_FREE_AT_EXIT = atl_format("%s/priv.key", dir);
    write_keys(path, (size_t)3 * CONFIG_SEAL_KEY_SIZE);
    assert_atl_ok(config_seal_load(path, &read, &err), &err);
    assert_int_equal(read.other_count, 2);
    assert_int_equal(read.key[0], 0);
    assert_int_equal(read.others[0][0], 1);
    assert_int_equal(read.others[1][31], 2);
    const size_t wrong[] = {0, 31, 33, 100, (size_t)(CONFIG_SEAL_KEYS_MAX + 1) * CONFIG_SEAL_KEY_SIZE};
    for (size_t i = 0; i < ATL_COUNT(wrong); i++) {
        write_keys(path, wrong[i]);
        assert_int_equal(config_seal_load(path, &read, &err), ATL_E_INVALID);
    }
    assert_int_equal(unlink(path) + rmdir(dir), 0);
}

static void every_bit_counts(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct config_sealed sealed = seal_text("priv/a", "secret", &arena);
    for (size_t bit = 0; bit < sealed.size * 8; bit++) {
        struct config_sealed file = sealed;
        uint8_t *bytes = atl_arena_copy(&arena, sealed.bytes, sealed.size);
        bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        file.bytes = bytes;
        assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
    }
    for (size_t size = 0; size < sealed.size; size++) {
        struct config_sealed file = sealed;
        file.size = size;
        assert_int_equal(config_seal_open(&seal, &file, &arena, &err), ATL_E_INVALID);
    }
}

static void no_two_envelopes_are_alike_and_other_files_stay_as_they_are(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_sealed one = seal_text("priv/a", "secret", &arena);
    struct config_sealed two = seal_text("priv/a", "secret", &arena);
    assert_int_equal(one.size, two.size);
    assert_memory_not_equal(one.bytes, two.bytes, one.size);
    assert_null(memmem(one.bytes, one.size, "secret", 6));
    struct config_sealed plain = seal_text("user.cfg", "plain", &arena);
    assert_memory_equal(plain.bytes, "plain", 5);
    assert_atl_ok(config_seal_open(&seal, &plain, &arena, &err), &err);
    assert_int_equal(plain.size, 5);
}

static void a_key_is_created_once_and_only_its_owner_can_read_it(void **)
{
    char dir[] = "/tmp/atl-seal-XXXXXX";
    struct stat status;
    struct config_seal created;
    assert_non_null(mkdtemp(dir));
    char *path ATL_FREE_AT_EXIT = atl_format("%s/priv.key", dir);
    assert_int_equal(config_seal_load(path, &created, &err), ATL_E_IO);
    assert_atl_ok(config_seal_create_key(path, &err), &err);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 07777, 0600);
    assert_int_equal(config_seal_create_key(path, &err), ATL_E_EXISTS);
    assert_atl_ok(config_seal_load(path, &created, &err), &err);
    assert_true(created.on);
    char *given ATL_FREE_AT_EXIT = atl_format("%s/given.key", dir);
    struct config_seal again;
    assert_atl_ok(config_seal_save_key(given, created.key, &err), &err);
    assert_atl_ok(config_seal_load(given, &again, &err), &err);
    assert_memory_equal(again.key, created.key, sizeof created.key);
    assert_int_equal(truncate(given, 31), 0);
    assert_int_equal(config_seal_load(given, &again, &err), ATL_E_INVALID);
    assert_int_equal(truncate(given, 33), 0);
    assert_int_equal(config_seal_load(given, &again, &err), ATL_E_INVALID);
    assert_int_equal(unlink(path) + unlink(given) + rmdir(dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_envelope_is_as_written_down),
        cmocka_unit_test(a_sealed_file_opens_only_at_its_own_path),
        cmocka_unit_test(several_keys_open_and_the_first_seals),
        cmocka_unit_test(a_file_may_hold_some_keys),
        cmocka_unit_test(every_bit_counts),
        cmocka_unit_test(no_two_envelopes_are_alike_and_other_files_stay_as_they_are),
        cmocka_unit_test(a_key_is_created_once_and_only_its_owner_can_read_it),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
