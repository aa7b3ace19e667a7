/* Chunked bodies. */
#include "atl_test.h"

#include "unchunk.h"

static void a_body_is_read_however_it_is_cut(void **)
{
    static const char body[] = "3 ;a=\"b\"\r\nabc\r\n00A\r\n01234\r\n789\r\n0;z\r\nSum: 1\r\n\r\n";
    for (size_t step = 1; step < sizeof body; step++) {
        ATL_BUF_AT_EXIT struct atl_buf out = {0};
        assert_int_equal(unchunk(body, strlen(body), step, &out), 200);
        assert_string_equal(out.data, "abc01234\r\n789");
        assert_int_equal(unchunk(body, step - 1, step, &out), 0);
    }
}

static void ambiguous_framing_is_refused(void **)
{
    static const char *const bodies[] = {"\r\n",
                                         "1\na",
                                         "1\ra",
                                         "-1\r\n",
                                         "0x1\r\n",
                                         " 1\r\n",
                                         "1 \r\n",
                                         "1 1\r\n",
                                         ";a\r\n",
                                         "1;a\nb\r\n",
                                         "1\r\nab\r\n",
                                         "1\r\na\n",
                                         "0\r\n\n",
                                         "0\r\n folded\r\n",
                                         "8000000000000000\r\n",
                                         "10000000000000001\r\n"};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < ATL_COUNT(bodies); i++)
        assert_int_equal(unchunk(bodies[i], strlen(bodies[i]), 5, &out), 400);
}

static void extensions_are_bounded_over_the_whole_body(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (int i = 0; i < 100; i++)
        atl_buf_printf(&body, "1;%0100d\r\na\r\n", i);
    assert_int_equal(unchunk(body.data, body.length, 64, &out), 431);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_body_is_read_however_it_is_cut),
        cmocka_unit_test(ambiguous_framing_is_refused),
        cmocka_unit_test(extensions_are_bounded_over_the_whole_body),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
