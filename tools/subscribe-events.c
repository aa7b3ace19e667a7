/*
 * Example subscriber: prints the events of a node's ZeroMQ publisher, one message per line
 * (docs/reference/events.md).
 *
 * build: cc -o subscribe-events subscribe-events.c -lczmq
 * usage: subscribe-events tcp://NODE:8098 FILE    after `atoll events authorize NAME --save-cert FILE`
 */
#include <czmq.h>

enum { POSITION_SIZE = 64 };

static bool subscribe(zsock_t *socket, const char *endpoint, const char *file)
{
    char *server_file = zsys_sprintf("%s_server", file);
    zcert_t *server = zcert_load(server_file);
    zcert_t *own = zcert_load(file); /* it reads FILE_secret */
    bool has_keys = server != NULL && own != NULL;
    if (has_keys) {
        zcert_apply(own, socket);
        zsock_set_curve_serverkey(socket, zcert_public_txt(server));
    }
    zcert_destroy(&own);
    zcert_destroy(&server);
    zstr_free(&server_file);
    zsock_set_ipv6(socket, 1);
    zsock_set_subscribe(socket, "");
    return has_keys && zsock_connect(socket, "%s", endpoint) == 0;
}

/* expected is the position that follows the previous message. */
static bool print_message(const char *topic, const char *position, const char *data,
                          char expected[POSITION_SIZE])
{
    const char *dot = strchr(position, '.');
    if (dot == NULL)
        return false;
    if (strcmp(position, expected) != 0) /* read the state through REST now */
        (void)puts(expected[0] == '\0' ? "subscribed" : "lost");
    if (snprintf(expected, POSITION_SIZE, "%.*s.%llu", (int)(dot - position), position,
                 strtoull(dot + 1, NULL, 10) + 1) >= POSITION_SIZE)
        return false;
    if (strcmp(topic, "heartbeat") != 0)
        (void)printf("%s %s\n", topic, data);
    return fflush(stdout) == 0;
}

static bool receive_message(zsock_t *socket, char expected[POSITION_SIZE])
{
    char *topic = NULL;
    char *position = NULL;
    char *data = NULL;
    bool is_printed = zstr_recvx(socket, &topic, &position, &data, NULL) == 3 &&
                      print_message(topic, position, data, expected);
    zstr_free(&topic);
    zstr_free(&position);
    zstr_free(&data);
    return is_printed;
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fputs("usage: subscribe-events tcp://NODE:8098 FILE\n", stderr);
        return 2;
    }
    zsock_t *socket = zsock_new(ZMQ_SUB);
    char expected[POSITION_SIZE] = "";
    bool is_open = subscribe(socket, argv[1], argv[2]);
    if (!is_open)
        (void)fprintf(stderr, "cannot subscribe to %s with the certificates of %s\n", argv[1], argv[2]);
    while (is_open && !zsys_interrupted)
        is_open = receive_message(socket, expected);
    zsock_destroy(&socket);
    return zsys_interrupted ? 0 : 1;
}
