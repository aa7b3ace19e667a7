/* WebSocket frames, the request to the SPICE proxy, and console tickets. */
#include "atl_test.h"

#include <string.h>

#include "core/tunnel.h"
#include "pure/access/console_ticket.h"
#include "pure/formats/websocket.h"

static enum atl_ws_event read_frames(const char *bytes, size_t size, struct atl_buf *data)
{
    struct atl_ws_reader reader = {.from_client = true};
    size_t used = 0;
    return atl_ws_read(&reader, bytes, size, data, &used);
}

static void the_examples_of_the_rfc_hold(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf data = {0};
    char accept[ATL_WS_ACCEPT_SIZE + 1];
    assert_true(atl_ws_accept("dGhlIHNhbXBsZSBub25jZQ==", accept));
    assert_string_equal(accept, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    assert_false(atl_ws_accept("c2hvcnQ=", accept));
    assert_int_equal(read_frames("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58", 11, &data), ATL_WS_MORE);
    assert_string_equal(data.data, "Hello");
}

static void frames_that_break_the_protocol_are_faults(void **)
{
    /* unmasked, a reserved bit, an unknown opcode, a stray continuation, a fragmented ping, a long ping */
    static const char frames[][8] = {"\x82\x01", "\xc2\x80", "\x83\x80",
                                     "\x80\x80", "\x09\x80", "\x89\xfe\x01"};
    for (size_t i = 0; i < ATL_COUNT(frames); i++) {
        ATL_BUF_AT_EXIT struct atl_buf data = {0};
        assert_int_equal(read_frames(frames[i], sizeof frames[i], &data), ATL_WS_FAULT);
    }
}

static void every_length_is_written_and_read_back(void **)
{
    static const size_t sizes[] = {0, 125, 126, 65535, 65536};
    static char payload[65536];
    for (size_t i = 0; i < ATL_COUNT(sizes); i++) {
        ATL_BUF_AT_EXIT struct atl_buf frames = {0};
        ATL_BUF_AT_EXIT struct atl_buf data = {0};
        atl_ws_write(ATL_WS_BINARY, payload, sizes[i], (const uint8_t *)"mask", &frames);
        atl_ws_write(ATL_WS_CLOSE, NULL, 0, (const uint8_t *)"mask", &frames);
        assert_int_equal(read_frames(frames.data, frames.length, &data), ATL_WS_GOT_CLOSE);
        assert_int_equal(data.length, sizes[i]);
    }
}

static void a_tunnel_request_names_the_node_of_its_ticket(void **)
{
    static const char head[] = "CONNECT spice-00.4e312d61:61000 HTTP/1.0\r\nHost: x\r\n\r\n";
    char ticket[GATEWAY_TUNNEL_TICKET_MAX];
    char node[ATL_CONSOLE_NODE_MAX];
    assert_int_equal(gateway_tunnel_parse(head, strlen(head) - 1, ticket), 0);
    assert_int_equal(gateway_tunnel_parse(head, strlen(head), ticket), strlen(head));
    assert_true(atl_console_ticket_node(ticket, node));
    assert_string_equal(node, "N1-a");
    assert_false(atl_console_ticket_node("spice-00.2a", node));
    assert_int_equal(gateway_tunnel_parse("GET /a:1 HTTP/1.0\r\n\r\n", 21, ticket), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_examples_of_the_rfc_hold),
        cmocka_unit_test(frames_that_break_the_protocol_are_faults),
        cmocka_unit_test(every_length_is_written_and_read_back),
        cmocka_unit_test(a_tunnel_request_names_the_node_of_its_ticket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
