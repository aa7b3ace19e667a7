/* The files of the shared secrets in each rotation phase. Phases are repeated, as after a crash. */
#include "atl_test.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cluster/secrets/secrets.h"
#include "tree/drivers/seal.h"

static struct atl_error err;
static char dir[] = "/tmp/atl-secrets-XXXXXX";
static struct config_node_files node_files = {.dir = dir, .node = "n1", .life_s = 120};

static void write_text(const char *name, const char *text)
{
    struct atl_buf content ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&content, text);
    assert_atl_ok(config_node_files_write(&node_files, name, &content, &err), &err);
}

static char *read_text(const char *name)
{
    struct atl_buf content = {0};
    if (config_node_files_read(&node_files, name, &content, NULL) != ATL_OK) {
        atl_buf_done(&content);
        return NULL;
    }
    return atl_buf_steal(&content);
}

/* Creates a cluster node with one CA and one key for priv/. */
static int set_up(void **)
{
    static const char *const folders[] = {"etcd", "corosync", "next"};
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct atl_buf cert ATL_BUF_AT_EXIT = {0};
    (void)snprintf(dir, sizeof dir, "/tmp/atl-secrets-XXXXXX");
    assert_non_null(mkdtemp(dir));
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        assert_atl_ok(config_node_files_empty(&node_files, folders[i], &err), &err);
    assert_atl_ok(config_pki_create_ca(&node_files, &config_pki_current, "old", &err), &err);
    assert_atl_ok(config_pki_create_key(&node_files, &csr, &err), &err);
    const struct config_pki_subject subject = {.node = "n1", .address = "10.0.0.1"};
    assert_atl_ok(config_pki_sign(&node_files, &config_pki_current, csr.data, &subject, &cert, &err), &err);
    assert_atl_ok(config_node_files_write(&node_files, "etcd/node.pem", &cert, &err), &err);
    write_text("corosync/authkey", "old authkey");
    write_text(CONFIG_SEAL_FILE, "OLD OLD OLD OLD OLD OLD OLD OLD ");
    return 0;
}

static int tear_down(void **)
{
    assert_atl_ok(config_node_files_empty(&node_files, ".", &err), &err);
    return rmdir(dir);
}

static size_t count_of(const char *text, const char *word)
{
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, word)) != NULL; at++)
        count++;
    return count;
}

static void create_next(uint64_t generation)
{
    const struct config_secrets_options params = {
        .generation = generation, .cluster = "demo", .subject = {.node = "n1", .address = "10.0.0.1"}};
    assert_atl_ok(config_secrets_create(&node_files, &params, &err), &err);
    assert_true(config_secrets_prepared(&node_files, generation));
    assert_false(config_secrets_prepared(&node_files, generation + 1));
}

static void apply_twice(enum config_rotation_phase phase)
{
    assert_atl_ok(config_secrets_apply(&node_files, phase, &err), &err);
    if (phase != CONFIG_ROTATION_DROP) /* DROP deletes DIR/next */
        assert_atl_ok(config_secrets_apply(&node_files, phase, &err), &err);
}

/* Checks the number of trusted CAs and keys for priv/. */
static void expect_trusted(size_t count)
{
    char *ca ATL_FREE_AT_EXIT = read_text("etcd/ca.pem");
    char *key ATL_FREE_AT_EXIT = atl_format("%s/%s", dir, CONFIG_SEAL_FILE);
    struct config_seal seal;
    assert_int_equal(count_of(ca, "BEGIN CERTIFICATE"), count);
    assert_atl_ok(config_seal_load(key, &seal, &err), &err);
    assert_int_equal(seal.other_count + 1, count);
}

static void each_phase_writes_its_files(void **)
{
    char *old_cert ATL_FREE_AT_EXIT = read_text("etcd/node.pem");
    char *old_ca ATL_FREE_AT_EXIT = read_text("etcd/ca.pem");
    char *old_ca_key ATL_FREE_AT_EXIT = read_text("ca.key");
    create_next(1);
    char *new_ca ATL_FREE_AT_EXIT = read_text("next/ca.pem");
    char *new_cert ATL_FREE_AT_EXIT = read_text("next/node.pem");
    apply_twice(CONFIG_ROTATION_SPREAD);
    expect_trusted(2);
    char *spread_ca ATL_FREE_AT_EXIT = read_text("etcd/ca.pem");
    assert_memory_equal(spread_ca, old_ca, strlen(old_ca)); /* the old one still signs */
    char *same ATL_FREE_AT_EXIT = read_text("etcd/node.pem");
    assert_string_equal(same, old_cert);
    char *authkey ATL_FREE_AT_EXIT = read_text("corosync/authkey");
    assert_string_equal(authkey, "old authkey");
    apply_twice(CONFIG_ROTATION_USE);
    expect_trusted(2);
    char *used_ca ATL_FREE_AT_EXIT = read_text("etcd/ca.pem");
    assert_memory_equal(used_ca, new_ca, strlen(new_ca)); /* now the new one does */
    char *used ATL_FREE_AT_EXIT = read_text("etcd/node.pem");
    assert_string_equal(used, new_cert);
    char *ca_key ATL_FREE_AT_EXIT = read_text("ca.key");
    assert_string_not_equal(ca_key, old_ca_key);
    assert_int_equal(config_secrets_generation(&node_files), 0);
    apply_twice(CONFIG_ROTATION_DROP);
    expect_trusted(1);
    char *left_ca ATL_FREE_AT_EXIT = read_text("etcd/ca.pem");
    assert_string_equal(left_ca, new_ca);
    assert_int_equal(config_secrets_generation(&node_files), 1);
    assert_false(config_secrets_prepared(&node_files, 1));
}

/* Abandoned rotations add more and more keys, but must never push out the key in use. */
static void generations_that_were_never_used_make_room(void **)
{
    for (uint64_t generation = 1; generation < 8; generation++) {
        create_next(generation);
        apply_twice(CONFIG_ROTATION_SPREAD);
        struct atl_buf keys ATL_BUF_AT_EXIT = {0};
        struct atl_buf next ATL_BUF_AT_EXIT = {0};
        assert_atl_ok(config_node_files_read(&node_files, CONFIG_SEAL_FILE, &keys, &err), &err);
        assert_atl_ok(config_node_files_read(&node_files, "next/priv.key", &next, &err), &err);
        assert_true(keys.length <= (size_t)CONFIG_SEAL_KEYS_MAX * CONFIG_SEAL_KEY_SIZE);
        assert_memory_equal(keys.data, "OLD ", 4);
        assert_non_null(memmem(keys.data, keys.length, next.data, CONFIG_SEAL_KEY_SIZE));
    }
    apply_twice(CONFIG_ROTATION_USE);
    apply_twice(CONFIG_ROTATION_DROP);
    expect_trusted(1);
    assert_int_equal(config_secrets_generation(&node_files), 7);
}

/* Applies secrets from another node on a node that does not hold the CA key. */
static void without_the_authoritys_key_the_old_one_is_removed(void **)
{
    struct config_secrets given CONFIG_SECRETS_AT_EXIT = {.generation = 4};
    create_next(4);
    assert_atl_ok(config_secrets_read(&node_files, true, &given, &err), &err);
    assert_true(given.ca_key.length > 0);
    atl_buf_reset(&given.ca_key);
    atl_buf_text(&given.certificate, "a certificate");
    assert_atl_ok(config_secrets_save_next(&node_files, &given, &err), &err);
    assert_true(config_secrets_prepared(&node_files, 4));
    apply_twice(CONFIG_ROTATION_DROP);
    assert_null(read_text("ca.key"));
    char *cert ATL_FREE_AT_EXIT = read_text("etcd/node.pem");
    assert_string_equal(cert, "a certificate");
}

static void a_certificate_of_two_minutes_is_due_after_eighty_seconds(void **)
{
    int64_t now = time(NULL);
    assert_false(config_pki_due(&node_files, "etcd/node.pem", now + 60));
    assert_true(config_pki_due(&node_files, "etcd/node.pem", now + 82));
    assert_true(config_pki_due(&node_files, "etcd/node.pem", now + 1000));
    assert_false(config_pki_due(&node_files, "etcd/ca.pem", now + 1000));
    assert_true(config_pki_due(&node_files, "etcd/none.pem", now));
}

/* The key hash identifies a witness, so it must depend only on the key. */
static void a_request_contains_its_key(void **)
{
    uint8_t first[CONFIG_KEY_HASH];
    uint8_t again[CONFIG_KEY_HASH];
    uint8_t other[CONFIG_KEY_HASH];
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct atl_buf new_csr ATL_BUF_AT_EXIT = {0};
    assert_atl_ok(config_pki_request(&node_files, &csr, &err), &err);
    assert_atl_ok(config_pki_key_hash(csr.data, first, &err), &err);
    atl_buf_reset(&csr);
    assert_atl_ok(config_pki_request(&node_files, &csr, &err), &err);
    assert_atl_ok(config_pki_key_hash(csr.data, again, &err), &err);
    assert_memory_equal(first, again, sizeof first);
    assert_atl_ok(config_pki_create_key(&node_files, &new_csr, &err), &err);
    assert_atl_ok(config_pki_key_hash(new_csr.data, other, &err), &err);
    assert_memory_not_equal(first, other, sizeof first);
    assert_int_equal(config_pki_key_hash("no request", other, &err), ATL_E_INVALID);
    char *middle = csr.data + csr.length / 2; /* break the signature */
    *middle = *middle == 'A' ? 'B' : 'A';
    assert_int_equal(config_pki_key_hash(csr.data, other, &err), ATL_E_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_phase_writes_its_files, set_up, tear_down),
        cmocka_unit_test_setup_teardown(generations_that_were_never_used_make_room, set_up, tear_down),
        cmocka_unit_test_setup_teardown(without_the_authoritys_key_the_old_one_is_removed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_request_contains_its_key, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_certificate_of_two_minutes_is_due_after_eighty_seconds, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
