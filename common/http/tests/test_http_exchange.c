/* The request and the reply of a client that has its own connection. */
#include "atl_test.h"

#include <string.h>

#include "http/core/exchange.h"

static void a_request_either_upgrades_or_closes(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_http_outgoing request = {
        .method = "GET", .authority = "a:1", .target = "/b", .headers = "C: d\r\n", .upgrade = "e"};
    atl_http_exchange_write(&request, &out);
    assert_string_equal(out.data, "GET /b HTTP/1.1\r\nHost: a:1\r\nUser-Agent: atoll\r\nC: d\r\n"
                                  "Connection: Upgrade\r\nUpgrade: e\r\n\r\n");

    request.upgrade = NULL;
    request.type = "f/g";
    request.body = "hello";
    request.body_size = 4;
    atl_buf_reset(&out);
    atl_http_exchange_write(&request, &out);
    assert_string_equal(strstr(out.data, "Connection"),
                        "Connection: close\r\nContent-Type: f/g\r\nContent-Length: 4\r\n\r\nhell");
}

static void a_reply_is_complete_only_with_its_last_byte(void **)
{
    static const char *const replies[] = {
        "HTTP/1.1 404 No\r\ncontent-LENGTH: 5\r\n\r\nhello",
        "HTTP/1.1 404 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3;x\r\nllo\r\n0\r\n\r\n",
    };
    for (size_t i = 0; i < ATL_COUNT(replies); i++) {
        ATL_BUF_AT_EXIT struct atl_buf received = {0};
        ATL_BUF_AT_EXIT struct atl_buf body = {0};
        int status = 0;
        for (const char *at = replies[i]; *at != '\0'; at++) {
            assert_int_equal(atl_http_exchange_read(&received, false, &status, &body), ATL_HTTP_INCOMPLETE);
            assert_int_equal(atl_http_exchange_read(&received, true, &status, &body), ATL_HTTP_MALFORMED);
            atl_buf_char(&received, *at);
        }
        assert_int_equal(atl_http_exchange_read(&received, false, &status, &body), ATL_HTTP_COMPLETE);
        assert_int_equal(status, 404);
        assert_string_equal(body.data, "hello");
    }
}

static void the_bytes_after_an_upgrade_are_kept(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf received = {0};
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    int status = 0;
    atl_buf_text(&received, "HTTP/1.1 101 Switching Protocols\r\n\r\nearly");
    assert_int_equal(atl_http_exchange_read(&received, false, &status, &body), ATL_HTTP_COMPLETE);
    assert_string_equal(body.data, "early");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_either_upgrades_or_closes),
        cmocka_unit_test(a_reply_is_complete_only_with_its_last_byte),
        cmocka_unit_test(the_bytes_after_an_upgrade_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
