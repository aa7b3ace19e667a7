/* Tests the templates of JSON. */
#include "atl_test.h"
#include "pure/codec/json_write.h"

static void a_text_cannot_end_its_string(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(atl_json_format(&arena, "{'%s':'x%sy'}", "a\"", "'\",\"b\":\\\n%s"),
                        "{\"a\\\"\":\"x'\\\",\\\"b\\\":\\\\\\n%sy\"}");
    assert_string_equal(atl_json_format(&arena, "'%.*s'", 2, "a\"b"), "\"a\\\"\"");
}

static void numbers_and_values_keep_their_form(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_json_add(&out, "[%d,%u,%" PRId64 ",%zu", -1, UINT32_MAX, INT64_MIN, SIZE_MAX);
    atl_json_add(&out, ",%s,%s,'%s']", "{\"a\":1}", atl_json_bool(false), "");
    assert_string_equal(out.data,
                        "[-1,4294967295,-9223372036854775808,18446744073709551615,{\"a\":1},false,\"\"]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_text_cannot_end_its_string),
                                       cmocka_unit_test(numbers_and_values_keep_their_form)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
