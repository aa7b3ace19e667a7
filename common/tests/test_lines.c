/* The reader for text that people write. */
#include "atl_test.h"

#include "pure/formats/lines.h"

static struct atl_arena arena;

#define DECODED(bytes, warnings) atl_text_decode(bytes, sizeof(bytes) - 1, &arena, warnings)

static void all_line_ends_give_the_same_text_and_other_encodings_are_refused(void **)
{
    struct atl_warnings warnings = {.arena = &arena, .file = "a.cfg"};
    const char *expected = "x\u00fc\n\u20ac\n";
    assert_string_equal(DECODED("\xef\xbb\xbfx\u00fc\r\n\xef\xbb\xbf\u20ac\r", NULL), expected);
    assert_null(DECODED("a: 1\r\nname: \xc7\xd1\xb1\xdb\n", &warnings));
    assert_non_null(strstr(warnings.items[0].text, "a.cfg:2: the file is not UTF-8 text"));
    assert_null(DECODED("\xff\xfex\0\xfc\0", NULL));
    assert_null(DECODED("# gr\xfcn\nkey#\xfc\n", NULL));
    assert_string_equal(DECODED("# gr\xfcn\r\nkey # \xfc", NULL), "# gr\xfcn\nkey # \xfc");
    assert_false(atl_text_is_utf8("# \xfc", 3, NULL));
    assert_string_equal(atl_text_convert("\xc7\xd1", 2, "EUC-KR", &arena), "\ud55c");
    assert_null(atl_text_convert("\xc7", 1, "EUC-KR", &arena));
}

static void warnings_name_file_line_and_word_and_are_bounded(void **)
{
    struct atl_warnings warnings = {.arena = &arena, .file = "a.cfg"};
    assert_null(DECODED("one\r\nt\0wo", &warnings));
    assert_null(DECODED("\xff\xfex\0y", NULL));
    assert_int_equal(warnings.items[0].line, 2);
    for (int i = 0; i < ATL_FILE_WARNINGS_MAX; i++)
        atl_warnings_add(&warnings, 7, "k\033y", "unknown key");
    assert_string_equal(warnings.items[1].text, "a.cfg:7: 'k?y': unknown key");
    assert_int_equal(warnings.dropped, 1);
}

static void every_separator_gives_the_same_pair(void **)
{
    const char text[] = "k: ::1,b#\n\tK = ::1 , b# # why\nk ::1;b#  \nk\u00a0:\u00a0\"::1 b#\"";
    struct atl_lines lines;
    assert_int_equal(atl_lines_init(&lines, text, sizeof text - 1, &arena, NULL), ATL_OK);
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_cut_comment(line);
        assert_int_equal(atl_text_pair(line, &key, &value), "?:= :"[lines.number]);
        assert_string_equal(atl_text_lower(key), "k");
        value = atl_text_unquote(value);
        assert_string_equal(atl_text_item(&value, ",;"), "::1");
        assert_string_equal(atl_text_item(&value, ",;"), "b#");
        assert_null(atl_text_item(&value, ",;"));
    }
    assert_int_equal(lines.number, 4);
}

static void sizes_dates_and_typing_errors_are_recognized(void **)
{
    uint64_t count = 0;
    int64_t seconds = 0;
    assert_true(atl_text_size("1.5 GiB", 1 << 20, &count));
    assert_int_equal(count, 1536);
    assert_false(atl_text_size("1K", 1 << 20, &count));
    assert_false(atl_text_size("2.000 MB", 1 << 20, &count));
    assert_true(atl_text_date("2024-03-01T00:00:01Z", &seconds));
    assert_int_equal(seconds, 1709251201);
    assert_false(atl_text_date("2023-02-29", &seconds));
    assert_false(atl_text_date("01/02/2024", &seconds));
    assert_true(atl_text_resembles("Mmeory", "memory"));
    assert_false(atl_text_resembles("memo", "memory"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_line_ends_give_the_same_text_and_other_encodings_are_refused),
        cmocka_unit_test(warnings_name_file_line_and_word_and_are_bounded),
        cmocka_unit_test(every_separator_gives_the_same_pair),
        cmocka_unit_test(sizes_dates_and_typing_errors_are_recognized),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
