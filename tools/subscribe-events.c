/*
 * Example subscriber: prints the events of a node's ZeroMQ publisher, one message per line
 * (docs/reference/events.md).
 *
 * build: cc -o subscribe-events subscribe-events.c -lzmq -ljson-c
 * usage: subscribe-events tcp://NODE:8098 KEY-FILE    KEY-FILE: the JSON that `atoll events authorize` prints
 */
#include <json-c/json.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zmq.h>

enum { TEXT_SIZE = 64 };

static bool set_key(void *socket, int option, json_object *keys, const char *name)
{
    const char *key = json_object_get_string(json_object_object_get(keys, name));
    return key != NULL && zmq_setsockopt(socket, option, key, strlen(key) + 1) == 0;
}

static bool subscribe(void *socket, const char *endpoint, const char *key_file)
{
    const int yes = 1;
    json_object *keys = json_object_from_file(key_file);
    bool has_keys = set_key(socket, ZMQ_CURVE_SERVERKEY, keys, "server-key") &&
                    set_key(socket, ZMQ_CURVE_PUBLICKEY, keys, "public-key") &&
                    set_key(socket, ZMQ_CURVE_SECRETKEY, keys, "secret-key");
    (void)json_object_put(keys);
    return has_keys && zmq_setsockopt(socket, ZMQ_IPV6, &yes, sizeof yes) == 0 &&
           zmq_setsockopt(socket, ZMQ_SUBSCRIBE, "", 0) == 0 && zmq_connect(socket, endpoint) == 0;
}

static bool receive_text(void *socket, char text[TEXT_SIZE])
{
    int size = zmq_recv(socket, text, TEXT_SIZE - 1, 0);
    if (size < 0 || size >= TEXT_SIZE)
        return false;
    text[size] = '\0';
    return true;
}

/* Receives and prints one message. expected is the position that follows the previous message. */
static bool print_message(void *socket, char expected[TEXT_SIZE])
{
    char topic[TEXT_SIZE];
    char position[TEXT_SIZE];
    if (!receive_text(socket, topic) || !receive_text(socket, position))
        return false;
    const char *dot = strchr(position, '.');
    if (dot == NULL)
        return false;
    if (strcmp(position, expected) != 0) /* read the state through REST now */
        (void)puts(expected[0] == '\0' ? "subscribed" : "lost");
    if (snprintf(expected, TEXT_SIZE, "%.*s.%llu", (int)(dot - position), position,
                 strtoull(dot + 1, NULL, 10) + 1) >= TEXT_SIZE)
        return false;
    zmq_msg_t data;
    (void)zmq_msg_init(&data);
    int size = zmq_msg_recv(&data, socket, 0);
    if (size >= 0 && strcmp(topic, "heartbeat") != 0)
        (void)printf("%s %.*s\n", topic, size, (const char *)zmq_msg_data(&data));
    (void)zmq_msg_close(&data);
    return size >= 0 && fflush(stdout) == 0;
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        (void)fputs("usage: subscribe-events tcp://NODE:8098 KEY-FILE\n", stderr);
        return 2;
    }
    void *context = zmq_ctx_new();
    (void)zmq_ctx_set(context, ZMQ_BLOCKY, 0);
    void *socket = zmq_socket(context, ZMQ_SUB);
    char expected[TEXT_SIZE] = "";
    bool is_open = subscribe(socket, argv[1], argv[2]);
    if (!is_open)
        (void)fprintf(stderr, "cannot subscribe to %s with the keys in %s\n", argv[1], argv[2]);
    while (is_open)
        is_open = print_message(socket, expected);
    (void)zmq_close(socket);
    (void)zmq_ctx_term(context);
    return 1;
}
