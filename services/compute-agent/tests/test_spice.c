/* The ends of SPICE messages, with both kinds of header and with input in pieces of any size. */
#include "atl_test.h"

#include "core/console/spice.h"

constexpr int LINK_REPLY = 16 + 186;
constexpr int LOGIN_RESULT = 4;
constexpr int BODY = 300;

/* The server sends its link reply, the result, a message with a body, and two without. */
static void check_ends(char capabilities, size_t header, size_t size_at, size_t piece)
{
    const char link[42] = {'R', 'E', 'D', 'Q', [22] = 1, [26] = 1, [30] = 18, [34] = capabilities, [38] = 15};
    const size_t first = LINK_REPLY + LOGIN_RESULT;
    const size_t ends[] = {LINK_REPLY, first, first + header + BODY, first + 2 * header + BODY,
                           first + 3 * header + BODY};
    char stream[1000] = {[12] = (char)186};
    stream[first + size_at] = BODY % 256;
    stream[first + size_at + 1] = BODY / 256;

    struct compute_spice spice = {0};
    for (size_t at = 0; at < sizeof link; at += piece)
        compute_spice_read_client(&spice, link + at, piece < sizeof link - at ? piece : sizeof link - at);
    size_t at = 0;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        while (at < ends[i]) {
            const size_t expected = piece < ends[i] - at ? piece : ends[i] - at;
            assert_int_equal(compute_spice_read_server(&spice, stream + at, piece), expected);
            at += expected;
        }
    }
}

static void each_message_ends_a_record(void **)
{
    for (size_t piece = 1; piece < 400; piece++) {
        check_ends(0x0d, 6, 2, piece);
        check_ends(0x05, 18, 10, piece);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_message_ends_a_record)};
    return cmocka_run_group_tests_name("spice", tests, NULL, NULL);
}
