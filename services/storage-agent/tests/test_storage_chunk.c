/* Volume chunks: headers, order, limits and pacing. */
#include "atl_test.h"

#include "core/volume_chunk.h"

static void a_header_survives_a_round_trip(void **)
{
    uint8_t head[STORAGE_VOLUME_CHUNK_HEAD];
    struct storage_volume_chunk again;
    struct atl_error err = {0};
    const struct storage_volume_chunk piece = {.offset = 0x0102030405060708,
                                               .length = STORAGE_VOLUME_CHUNK_DATA_MAX};
    storage_volume_chunk_pack(&piece, head);
    assert_memory_equal(head, "D\1\2\3\4\5\6\7\10\0\20\0\0", sizeof head);
    assert_atl_ok(storage_volume_chunk_unpack(head, 0, UINT64_MAX, &again, &err), &err);
    assert_false(again.end);
    assert_true(again.offset == piece.offset);
    assert_int_equal(again.length, piece.length);
    const struct storage_volume_chunk end = {
        .end = true, .offset = 1 << 30, .length = STORAGE_VOLUME_CHUNK_DIGEST};
    storage_volume_chunk_pack(&end, head);
    assert_atl_ok(storage_volume_chunk_unpack(head, 1 << 30, 1 << 30, &again, &err), &err);
    assert_true(again.end);
    assert_int_equal(again.offset, 1 << 30);
}

static void chunks_must_be_in_order_and_within_the_limit(void **)
{
    static const struct {
        const char *head;
        uint64_t from;
        uint64_t limit;
        enum atl_code code;
    } rows[] = {
        {"D\0\0\0\0\0\0\0\100\0\0\0\100", 64, 128, ATL_OK},
        {"D\0\0\0\0\0\0\0\100\0\0\0\100", 65, 128, ATL_E_INVALID},                      /* out of order */
        {"D\0\0\0\0\0\0\0\100\0\0\0\100", 64, 127, ATL_E_INVALID},                      /* past the limit */
        {"D\377\377\377\377\377\377\377\377\0\0\0\100", 64, UINT64_MAX, ATL_E_INVALID}, /* wraps around */
        {"D\0\0\0\0\0\0\0\0\0\0\0\0", 0, 128, ATL_E_INVALID},                           /* empty */
        {"D\0\0\0\0\0\0\0\0\0\20\0\1", 0, 1 << 30, ATL_E_INVALID},                      /* oversized */
        {"E\0\0\0\0\0\0\0\200\0\0\0\40", 64, 128, ATL_OK},
        {"E\0\0\0\0\0\0\0\201\0\0\0\40", 64, 128, ATL_E_INVALID},
        {"E\0\0\0\0\0\0\0\77\0\0\0\40", 64, 128, ATL_E_INVALID},  /* shorter than the data */
        {"E\0\0\0\0\0\0\0\200\0\0\0\37", 64, 128, ATL_E_INVALID}, /* no digest */
        {"X\0\0\0\0\0\0\0\200\0\0\0\40", 64, 128, ATL_E_INVALID},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct storage_volume_chunk chunk;
        enum atl_code code = storage_volume_chunk_unpack((const uint8_t *)rows[i].head, rows[i].from,
                                                         rows[i].limit, &chunk, NULL);
        if (code != rows[i].code)
            fail_msg("row %zu: %s", i, atl_code_to_text(code));
    }
}

static void a_sender_obeys_its_bandwidth_limit(void **)
{
    assert_int_equal(storage_volume_chunk_delay(1 << 30, 0, 0), 0);
    assert_int_equal(storage_volume_chunk_delay(1 << 20, 1 << 20, 0), ATL_SECOND);
    assert_int_equal(storage_volume_chunk_delay(1 << 20, 1 << 20, ATL_SECOND / 4), 3 * ATL_SECOND / 4);
    assert_int_equal(storage_volume_chunk_delay(1 << 20, 1 << 20, 2 * ATL_SECOND), 0);
    assert_int_equal(storage_volume_chunk_delay(1 << 19, 1 << 20, 0), ATL_SECOND / 2);
    assert_true(storage_volume_chunk_delay(UINT64_MAX, 1, 0) > 0);
    assert_true(storage_volume_chunk_delay(UINT64_MAX, UINT64_MAX - 1, 0) >= ATL_SECOND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_header_survives_a_round_trip),
        cmocka_unit_test(chunks_must_be_in_order_and_within_the_limit),
        cmocka_unit_test(a_sender_obeys_its_bandwidth_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
