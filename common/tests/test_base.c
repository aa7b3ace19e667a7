/* Errors, arena, buffer, FNV hash and revisions. */
#include "atl_test.h"

#include "pure/base/arena.h"
#include "pure/base/fnv.h"
#include "pure/base/revision.h"

static void an_error_keeps_its_first_text_when_it_quotes_itself(void **)
{
    struct atl_error err = {0};
    (void)atl_fail(&err, ATL_E_ABSENT, "vmid", "no guest %d", 7);
    enum atl_code code = atl_fail(&err, ATL_E_IO, NULL, "start: %s", err.text);
    assert_int_equal(code, ATL_E_IO);
    assert_string_equal(err.text, "start: no guest 7");
    assert_string_equal(err.field, "");
}

static void assert_span(const char *text, struct atl_coded_span span, const char *expected)
{
    assert_int_equal(span.length, strlen(expected));
    assert_memory_equal(text + span.at, expected, span.length);
}

static void a_code_and_its_values_survive_a_longer_text(void **)
{
    struct atl_error err;
    struct atl_coded coded;
    (void)atl_fail(&err, ATL_E_STATE, NULL, ATL_CODED("full", "'%.*s' is 95%% full: %zu%s"), 4, "a%s\nb",
                   (size_t)12, "");
    (void)atl_fail_from(&err, &err, "scsi0: %s", err.text);
    (void)atl_fail_as(&err, ATL_E_INVALID, "scsi0", err.text, err.coding);
    assert_string_equal(err.text, "scsi0: 'a%s?' is 95% full: 12");
    assert_true(atl_coding_read(err.coding, err.text, &coded));
    assert_string_equal(coded.code, "full");
    assert_int_equal(coded.count, 3);
    assert_span(err.text, coded.before, "scsi0: ");
    assert_span(err.text, coded.values[0], "a%s?");
    assert_span(err.text, coded.values[1], "12");

    (void)atl_fail_from(&err, &err, "%s; try again", err.text);
    assert_string_equal(err.coding, "");
    (void)atl_fail(&err, ATL_E_STATE, NULL, ATL_CODED("cut", "%600d"), 1);
    assert_string_equal(err.coding, "");
}

static void a_coding_must_fit_its_text(void **)
{
    struct atl_coded coded;
    static const char *const bad[] = {"",
                                      "a",
                                      "a 4 0 0",
                                      "a 3 0 4",
                                      "a 3 0 0 2 2",
                                      "a 3 0 0 4 0",
                                      "a 3 0 0 1",
                                      "a\" 3 0 0",
                                      "a 3 0 0 1 18446744073709551615",
                                      "a 3 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0"};
    assert_true(atl_coding_read("a 3 0 0 2 1", "abc", &coded));
    for (size_t i = 0; i < ATL_COUNT(bad); i++)
        assert_false(atl_coding_read(bad[i], "abc", &coded));
}

static void control_bytes_in_errors_become_question_marks(void **)
{
    struct atl_error err;
    (void)atl_fail(&err, ATL_E_INVALID, "name", "bad\r\nname");
    assert_string_equal(err.text, "bad??name");
}

static void the_error_list_is_bounded_and_keeps_the_first_per_parameter(void **)
{
    struct atl_errors errors = {0};
    atl_errors_add(&errors, "a", "first");
    atl_errors_add(&errors, "a", "second");
    assert_int_equal(errors.count, 1);
    assert_string_equal(errors.items[0].text, "first");
    for (int i = 0; i < 100; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "p%d", i);
        atl_errors_add(&errors, name, "x");
    }
    assert_int_equal(errors.count, ATL_ERRORS_MAX);
    assert_int_equal(errors.dropped, 37);
}

static void an_arena_formats_short_and_long_texts(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (int length = 1; length < 600; length++) {
        const char *text = atl_arena_format(&arena, "%*d", length, 7);
        assert_int_equal(strlen(text), length);
        assert_int_equal(text[length - 1], '7');
    }
}

static void an_arena_gives_zeroed_aligned_memory_and_keeps_it_until_done(void **)
{
    struct atl_arena arena = {0};
    char *texts[500];
    for (int i = 0; i < 500; i++)
        texts[i] = atl_arena_format(&arena, "text number %d", i);
    unsigned char *large = atl_arena_alloc(&arena, 3 << 20);
    assert_int_equal((uintptr_t)large % 16, 0);
    assert_int_equal(large[0] | large[(3 << 20) - 1], 0);
    assert_string_equal(texts[0], "text number 0");
    assert_string_equal(texts[499], "text number 499");
    atl_arena_reset(&arena);
    unsigned char *again = atl_arena_alloc(&arena, 3 << 20);
    for (size_t i = 0; i < 3 << 20; i++)
        assert_int_equal(again[i], 0);
    atl_arena_done(&arena);
}

static void a_buffer_grows_and_prints_numbers(void **)
{
    struct atl_buf buf = {0};
    atl_buf_uint(&buf, 0);
    atl_buf_char(&buf, ' ');
    atl_buf_uint(&buf, UINT64_MAX);
    atl_buf_char(&buf, ' ');
    atl_buf_int(&buf, INT64_MIN);
    assert_string_equal(buf.data, "0 18446744073709551615 -9223372036854775808");
    atl_buf_reset(&buf);
    for (int i = 0; i < 1000; i++)
        atl_buf_printf(&buf, "%d,", i);
    assert_int_equal(buf.length, 3890);
    atl_buf_done(&buf);
}

static void fnv_matches_the_published_test_vectors(void **)
{
    assert_int_equal(atl_fnv32_text(ATL_FNV32_INIT, "foobar"), 0xbf9cf968);
    assert_int_equal(atl_fnv64_text(atl_fnv64(ATL_FNV64_INIT, "foo", 3), "bar"), 0x85944171f73967e8);
    assert_int_equal(atl_fnv64_text(7, NULL), 7);
}

static void revisions_are_ordered_by_epoch_then_by_number(void **)
{
    const struct atl_revision sorted[] = {{0, 0}, {0, 1}, {1, 0}, {1, UINT64_MAX}, {2, 1}};
    for (size_t i = 0; i < ATL_COUNT(sorted); i++) {
        assert_int_equal(atl_revision_is_zero(sorted[i]), i == 0);
        for (size_t j = 0; j < ATL_COUNT(sorted); j++) {
            assert_int_equal(atl_revision_compare(sorted[i], sorted[j]) > 0, i > j);
            assert_int_equal(atl_revision_equal(sorted[i], sorted[j]), i == j);
            assert_int_equal(atl_revision_reached(sorted[i], sorted[j]), i >= j);
        }
    }
}

static void a_revision_converts_to_a_message_and_back(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_revision revision = {.epoch = 3};
    const Atoll__Bus__V1__Revision *message = atl_revision_new_message(&arena, revision);
    assert_true(message->has_epoch && message->has_number);
    assert_true(atl_revision_equal(atl_revision_from_message(message), revision));
    assert_true(atl_revision_is_zero(atl_revision_from_message(NULL)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fnv_matches_the_published_test_vectors),
        cmocka_unit_test(revisions_are_ordered_by_epoch_then_by_number),
        cmocka_unit_test(a_revision_converts_to_a_message_and_back),
        cmocka_unit_test(an_error_keeps_its_first_text_when_it_quotes_itself),
        cmocka_unit_test(a_code_and_its_values_survive_a_longer_text),
        cmocka_unit_test(a_coding_must_fit_its_text),
        cmocka_unit_test(control_bytes_in_errors_become_question_marks),
        cmocka_unit_test(the_error_list_is_bounded_and_keeps_the_first_per_parameter),
        cmocka_unit_test(an_arena_formats_short_and_long_texts),
        cmocka_unit_test(an_arena_gives_zeroed_aligned_memory_and_keeps_it_until_done),
        cmocka_unit_test(a_buffer_grows_and_prints_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
