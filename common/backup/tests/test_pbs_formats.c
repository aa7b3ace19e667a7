/* The formats of incremental backups, against the answers of an independent program. */
#include "atl_test.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <time.h>

#include "backup/format/blob.h"
#include "backup/format/chunker.h"
#include "backup/format/digest_map.h"
#include "backup/format/index.h"
#include "backup/format/lanes.h"
#include "backup/format/manifest.h"
#include "backup/format/members.h"
#include "known.h"
#include "pure/base/number.h"

static struct atl_pbs_key key, other_key;
static uint8_t iv[ATL_PBS_IV_BYTES];
static char words[300];

static void decode_hex(const char *text, struct atl_buf *out)
{
    atl_buf_reset(out);
    for (; *text; text += 2)
        atl_buf_char(out, (char)(atl_hex_value(text[0]) * 16 + atl_hex_value(text[1])));
}

static void check_digest(struct atl_pbs_digest digest, const char *expected)
{
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(&digest, text);
    assert_string_equal(text, expected);
}

static void blobs_and_digests_match_the_known_answers(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf known = {0};
    ATL_BUF_AT_EXIT struct atl_buf made = {0};
    struct atl_pbs_codec *codec = atl_pbs_codec_new(&key);
    for (int encrypted = 0; encrypted < 2; encrypted++) {
        decode_hex(encrypted ? known_encrypted : known_plain, &known);
        atl_pbs_blob_encode(codec, "atoll", 5, true, encrypted ? iv : NULL, &made);
        assert_int_equal(made.length, known.length);
        assert_memory_equal(made.data, known.data, known.length);
        decode_hex(encrypted ? known_both : known_compressed, &known);
        assert_int_equal(atl_pbs_blob_decode(codec, known.data, known.length, &made, NULL), ATL_OK);
        assert_int_equal(made.length, sizeof words);
        assert_memory_equal(made.data, words, sizeof words);
        atl_pbs_blob_encode(codec, words, sizeof words, true, encrypted ? iv : NULL, &made);
        assert_memory_equal(made.data, known.data, 8);
    }
    atl_pbs_codec_free(codec);
    check_digest(atl_pbs_digest_of(NULL, words, sizeof words), known_digest);
    check_digest(atl_pbs_digest_of(&key, words, sizeof words), known_keyed_digest);
    char text[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    atl_pbs_fingerprint_to_text(&key.fingerprint, text);
    assert_string_equal(text, known_fingerprint);
}

static enum atl_code decode_chunk(const struct atl_pbs_key *with, const struct atl_buf *blob,
                                  const struct atl_pbs_digest *digest, size_t size)
{
    struct atl_pbs_codec *codec = atl_pbs_codec_new(with);
    ATL_FREE_AT_EXIT char *data = atl_alloc0(size);
    bool encrypted = false;
    enum atl_code code = atl_pbs_chunk_decode(codec, blob->data, blob->length, data, size, &encrypted, NULL);
    atl_pbs_codec_free(codec);
    if (code == ATL_OK) {
        struct atl_pbs_digest actual = atl_pbs_digest_of(encrypted ? with : NULL, data, size);
        assert_true(atl_pbs_digest_equal(&actual, digest));
    }
    return code;
}

static void a_chunk_is_refused_after_any_change(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    struct atl_pbs_codec *codec = atl_pbs_codec_new(&key);
    for (int kind = 0; kind < 4; kind++) {
        bool encrypted = kind >= 2;
        struct atl_pbs_digest digest = atl_pbs_digest_of(encrypted ? &key : NULL, words, sizeof words);
        atl_pbs_blob_encode(codec, words, sizeof words, kind % 2, encrypted ? iv : NULL, &blob);
        assert_int_equal(decode_chunk(&key, &blob, &digest, sizeof words), ATL_OK);
        assert_int_equal(decode_chunk(NULL, &blob, &digest, sizeof words), encrypted ? ATL_E_DENIED : ATL_OK);
        assert_int_equal(decode_chunk(&other_key, &blob, &digest, sizeof words),
                         encrypted ? ATL_E_INVALID : ATL_OK);
        assert_int_equal(decode_chunk(&key, &blob, &digest, sizeof words - 1), ATL_E_INVALID);
        assert_int_equal(decode_chunk(&key, &blob, &digest, sizeof words + 1), ATL_E_INVALID);
        for (size_t i = 0; i < blob.length; i++) {
            blob.data[i] ^= 1;
            assert_int_equal(decode_chunk(&key, &blob, &digest, sizeof words), ATL_E_INVALID);
            blob.data[i] ^= 1;
        }
    }
    atl_pbs_codec_free(codec);
}

static void bodies_of_any_size_get_the_sums_of_openssl(void **)
{
    if (!atl_pbs_has_lanes()) {
        print_message("this processor has no AVX-512\n");
        skip();
    }
    static uint8_t data[4096];
    for (uint32_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i * 2654435761U >> 24);
    for (size_t turn = 0; turn < 300; turn++) {
        const size_t count = ATL_PBS_LANES - turn % 8;
        struct atl_pbs_sums sums[ATL_PBS_LANES];
        for (size_t i = 0; i < count; i++)
            sums[i] = (struct atl_pbs_sums){.data = data + 101 * i, .size = turn + i * (turn % 67)};
        assert_true(atl_pbs_sum_lanes(sums, count));
        for (size_t i = 0; i < count; i++) {
            uint8_t expected[EVP_MAX_MD_SIZE];
            assert_true(EVP_Digest(sums[i].data, sums[i].size, expected, NULL, EVP_sha256(), NULL));
            assert_memory_equal(sums[i].sha256, expected, sizeof sums[i].sha256);
            assert_true(EVP_Digest(sums[i].data, sums[i].size, expected, NULL, EVP_md5(), NULL));
            assert_memory_equal(sums[i].md5, expected, sizeof sums[i].md5);
        }
    }
}

static void each_lane_gives_the_digest_of_openssl(void **)
{
    if (!atl_pbs_has_lanes()) {
        print_message("this processor has no AVX-512\n");
        skip();
    }
    static const size_t sizes[] = {0, 64, 128, 65536 + 64};
    static uint8_t data[1 << 17];
    const struct atl_pbs_key *const keys[] = {NULL, &key, &other_key};
    for (uint32_t i = 0, value = 1; i < sizeof data; i++) {
        value = value * 1664525 + 1013904223;
        data[i] = (uint8_t)(value >> 24);
    }
    for (size_t turn = 0; turn < ATL_PBS_LANES * ATL_COUNT(sizes); turn++) {
        const size_t count = 1 + turn % ATL_PBS_LANES, size = sizes[turn / ATL_PBS_LANES];
        struct atl_pbs_lane lanes[ATL_PBS_LANES];
        for (size_t i = 0; i < count; i++)
            lanes[i] =
                (struct atl_pbs_lane){.key = keys[(i + turn) % ATL_COUNT(keys)], .data = data + 1001 * i};
        atl_pbs_digest_lanes(lanes, count, size);
        for (size_t i = 0; i < count; i++) {
            struct atl_pbs_digest expected = atl_pbs_digest_of(lanes[i].key, lanes[i].data, size);
            assert_memory_equal(lanes[i].digest.bytes, expected.bytes, sizeof expected.bytes);
        }
    }
}

static void check_index(struct atl_pbs_index *index, const char *expected)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index again = {0};
    index->ctime = 7;
    atl_pbs_index_encode(index, &bytes);
    check_digest(atl_pbs_digest_of(NULL, bytes.data, bytes.length), expected);
    assert_int_equal(atl_pbs_index_decode(bytes.data, bytes.length - 1, &again, NULL), ATL_E_INVALID);
    assert_int_equal(atl_pbs_index_decode(bytes.data, bytes.length, &again, NULL), ATL_OK);
    assert_int_equal(again.size, index->size);
    assert_int_equal(atl_pbs_index_find(&again, again.size - 1), index->count - 1);
    assert_int_equal(atl_pbs_index_find(&again, atl_pbs_index_length(&again, 0)), 1);
    assert_int_equal(atl_pbs_index_find(&again, again.size), index->count);
}

static void indexes_match_the_known_answers(void **)
{
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index fixed = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index dynamic = {0};
    assert_int_equal(atl_pbs_index_init_fixed(&fixed, UINT64_MAX, ATL_PBS_CHUNK_BYTES, NULL), ATL_E_LIMIT);
    assert_int_equal(atl_pbs_index_init_fixed(&fixed, 9 << 20, ATL_PBS_CHUNK_BYTES, NULL), ATL_OK);
    for (uint8_t i = 0; i < 3; i++)
        fixed.digests[i] = atl_pbs_digest_of(NULL, &i, 1);
    check_index(&fixed, known_fixed_index);
    assert_int_equal(atl_pbs_index_length(&fixed, 2), 1 << 20);
    assert_int_equal(atl_pbs_index_append(&dynamic, &fixed.digests[0], 5, NULL), ATL_OK);
    assert_int_equal(atl_pbs_index_append(&dynamic, &fixed.digests[1], 4, NULL), ATL_OK);
    assert_int_equal(atl_pbs_index_append(&dynamic, &fixed.digests[1], 0, NULL), ATL_E_INVALID);
    check_index(&dynamic, known_dynamic_index);
}

static void a_manifest_is_signed_and_names_a_wrong_key(void **)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest made = {0};
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest read = {0};
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    struct atl_pbs_file disk = {"drive-scsi0.img.fidx", ATL_PBS_CRYPT_ENCRYPT, 4194304, {{0}}};
    struct atl_pbs_file config = {"qemu-server.conf.blob", ATL_PBS_CRYPT_ENCRYPT, 120, {{0}}};
    memset(&disk.csum, 0x0a, sizeof disk.csum);
    memset(&config.csum, 0x0b, sizeof config.csum);
    atl_pbs_manifest_init(&made, &(struct atl_pbs_snapshot){"vm", "100", 1766000000});
    assert_int_equal(atl_pbs_manifest_add(&made, &disk, NULL), ATL_OK);
    assert_int_equal(atl_pbs_manifest_add(&made, &disk, NULL), ATL_E_EXISTS);
    assert_int_equal(atl_pbs_manifest_add(&made, &config, NULL), ATL_OK);
    assert_int_equal(atl_pbs_manifest_verify(&made, &key, NULL), ATL_E_INVALID);
    atl_pbs_manifest_sign(&made, &key);
    assert_string_equal(atl_pbs_json_get_text(made.json, "signature"),
                        "6fa5221faaaba6bd734c6a4ad89a08029f54a83483a6a133ec5fe702cb722749");
    atl_pbs_json_set_text(made.unprotected, "notes", "added later");
    assert_int_equal(atl_pbs_manifest_encode(&made, &blob, NULL), ATL_OK);
    assert_int_equal(atl_pbs_manifest_decode(blob.data, blob.length, &read, NULL), ATL_OK);
    assert_int_equal(atl_pbs_manifest_find(&read, config.name)->size, 120);
    assert_int_equal(atl_pbs_manifest_verify(&read, &key, NULL), ATL_OK);
    struct atl_error err;
    char given[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    atl_pbs_fingerprint_to_text(&other_key.fingerprint, given);
    assert_int_equal(atl_pbs_manifest_verify(&read, NULL, &err), ATL_E_DENIED);
    assert_non_null(strstr(err.text, known_fingerprint));
    assert_int_equal(atl_pbs_manifest_verify(&read, &other_key, &err), ATL_E_DENIED);
    assert_true(strstr(err.text, known_fingerprint) && strstr(err.text, given));
    atl_pbs_json_set_text(read.json, "backup-id", "101");
    assert_int_equal(atl_pbs_manifest_verify(&read, &key, NULL), ATL_E_INVALID);
}

static void key_files_come_back_with_and_without_a_passphrase(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_pbs_key read = {0};
    atl_pbs_key_to_text(&key, &text);
    atl_buf_char(&text, '\n');
    assert_int_equal(atl_pbs_key_from_text(text.data, NULL, &read, NULL), ATL_OK);
    assert_memory_equal(&read, &key, sizeof key);
    strstr(text.data, "AAEC")[0] = 'B';
    assert_int_equal(atl_pbs_key_from_text(text.data, NULL, &read, NULL), ATL_E_INVALID);
    assert_int_equal(atl_pbs_key_from_text(known_locked_key, NULL, &read, NULL), ATL_E_UNAUTHENTICATED);
    assert_int_equal(atl_pbs_key_from_text(known_locked_key, "shut", &read, NULL), ATL_E_UNAUTHENTICATED);
    assert_int_equal(atl_pbs_key_from_text(known_locked_key, "open", &read, NULL), ATL_OK);
    assert_memory_equal(&read, &key, sizeof key);
}

static void names_and_times_are_strict(void **)
{
    for (time_t time = 0; time < 253402300799; time += 86400 * 97 + 3671) {
        char ours[ATL_PBS_TIME_TEXT_SIZE], theirs[32];
        struct tm parts;
        int64_t read = 0;
        strftime(theirs, sizeof theirs, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&time, &parts));
        atl_pbs_time_to_text(time, ours);
        assert_string_equal(ours, theirs);
        assert_true(atl_pbs_time_from_text(ours, &read) && read == time);
    }
    struct atl_pbs_snapshot snapshot;
    assert_int_equal(atl_pbs_snapshot_from_text("ct/7/2024-02-29T00:00:00Z", &snapshot, NULL), ATL_OK);
    const char *bad[] = {"ct/7/2026-02-29T00:00:00Z", "ct/../2026-02-01T00:00:00Z",
                         "x/7/2026-02-01T00:00:00Z", "ct/7", ""};
    for (size_t i = 0; i < ATL_COUNT(bad); i++)
        assert_int_equal(atl_pbs_snapshot_from_text(bad[i], &snapshot, NULL), ATL_E_INVALID);
    assert_true(atl_pbs_namespace_valid("a/b/c/d/e/f/g"));
    assert_false(atl_pbs_namespace_valid("a/b/c/d/e/f/g/h") || atl_pbs_namespace_valid("a/") ||
                 atl_pbs_namespace_valid("a/../b"));
}

/* Adds the digests of the chunks to the map, and returns the number of new ones. */
static size_t cut_stream(const uint8_t *data, size_t size, size_t step, struct atl_pbs_digest_map *map)
{
    struct atl_pbs_chunker chunker;
    size_t start = 0, before = map->count;
    atl_pbs_chunker_init(&chunker, 4096);
    for (size_t at = 0; at < size;) {
        size_t length = size - at < step ? size - at : step;
        size_t taken = atl_pbs_chunker_scan(&chunker, data + at, length);
        at += taken ? taken : length;
        if (taken) {
            assert_in_range(at - start, 1024, 16384);
            struct atl_pbs_digest digest = atl_pbs_digest_of(NULL, data + start, at - start);
            atl_pbs_digest_map_set(map, &digest, 1);
            start = at;
        }
    }
    return map->count - before;
}

static void cuts_depend_only_on_the_content(void **)
{
    constexpr int SIZE = 1 << 20;
    ATL_FREE_AT_EXIT uint8_t *data = atl_alloc0(SIZE);
    uint64_t random = 1;
    for (size_t i = 0; i < SIZE - 50000; i++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        data[i] = (uint8_t)(random >> 56);
    }
    struct atl_pbs_digest_map map = {0};
    assert_in_range(cut_stream(data, SIZE, SIZE, &map), 200, 300);
    const size_t steps[] = {1, 63, 64, 65, 100, 1000};
    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        assert_int_equal(cut_stream(data, SIZE, steps[i], &map), 0);
    assert_in_range(cut_stream(data + 77, SIZE - 77, SIZE, &map), 1, 3);
    atl_pbs_digest_map_done(&map);
}

int main(void)
{
    for (size_t i = 0; i < sizeof key.secret; i++)
        key.secret[i] = (uint8_t)i;
    for (size_t i = 0; i < sizeof iv; i++)
        iv[i] = (uint8_t)(100 + i);
    for (size_t i = 0; i < sizeof words; i++)
        words[i] = "atoll "[i % 6];
    atl_pbs_key_init(&key, key.secret, 1769857200);
    atl_pbs_key_init(&other_key, key.id_key, 0);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blobs_and_digests_match_the_known_answers),
        cmocka_unit_test(a_chunk_is_refused_after_any_change),
        cmocka_unit_test(bodies_of_any_size_get_the_sums_of_openssl),
        cmocka_unit_test(each_lane_gives_the_digest_of_openssl),
        cmocka_unit_test(indexes_match_the_known_answers),
        cmocka_unit_test(a_manifest_is_signed_and_names_a_wrong_key),
        cmocka_unit_test(key_files_come_back_with_and_without_a_passphrase),
        cmocka_unit_test(names_and_times_are_strict),
        cmocka_unit_test(cuts_depend_only_on_the_content),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
