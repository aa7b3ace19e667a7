/*
 * atoll-associate: lets a host that is not a node run a gateway. It creates the gateway's key, presents a
 * join token and saves the directory of nodes. The gateway then keeps that directory up to date.
 */
/* Security of associate. User: atoll-gateway. Outside input: answers of a cluster. */
#include <errno.h>
#include <json-c/json.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bus/bus.h"
#include "bus/directory.h"
#include "cluster/address.h"
#include "pure/base/text.h"
#include "rest/peer.h"

static const char usage[] =
    "usage: atoll-associate [--state-dir DIR] [--node NAME] join TOKEN\n"
    "\n"
    "Makes this host an associate of a cluster. Create the join token on a node with\n"
    "'atoll cluster associate create NAME'. Run this program as the gateway's user,\n"
    "then start atoll-api-gateway --associate.\n"
    "\n"
    "  --state-dir DIR    state folder of the gateway (default: /var/lib/atoll)\n"
    "  --node NAME        name of this host (default: the host name)\n";

struct join_op {
    const char *state_dir;
    const char *name;
    struct config_join_token token;
    char address[CONFIG_ADDRESS_SIZE];
    char key[2 * ATL_BUS_KEY_SIZE + 1];
};

static enum atl_code create_key(struct join_op *join_op, struct atl_error *err)
{
    uint8_t key[ATL_BUS_KEY_SIZE];
    char *dir ATL_FREE_AT_EXIT = atl_format("%s/gateway", join_op->state_dir);
    char *path ATL_FREE_AT_EXIT = atl_format("%s/bus.key", dir);
    if (mkdir(dir, 0750) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", dir, strerror(errno));
    ATL_TRY(atl_bus_key(path, key, err));
    for (size_t i = 0; i < sizeof key; i++)
        (void)snprintf(join_op->key + 2 * i, 3, "%02x", key[i]);
    return ATL_OK;
}

static enum atl_code request_admission(const struct join_op *join_op, struct json_object **ret_data,
                                       struct atl_error *err)
{
    struct atl_peer *peer = atl_peer_new(join_op->token.endpoint, join_op->token.fingerprint);
    atl_peer_param(peer, "hostname", join_op->name);
    atl_peer_param(peer, "secret", join_op->token.secret);
    atl_peer_param(peer, "key", join_op->key);
    atl_peer_param(peer, "address", join_op->address);
    enum atl_code code = atl_peer_post(peer, "/cluster/config/admit-associate", ret_data, err);
    atl_peer_free(&peer);
    return code;
}

/* "NODE:BASE64" */
static bool add_record(struct atl_directory *directory, const char *text)
{
    uint8_t bytes[ATL_DIRECTORY_RECORD];
    char name[64];
    const char *colon = strchr(text, ':');
    size_t length = colon != NULL ? strlen(colon + 1) : 0;
    if (colon == NULL || (size_t)(colon - text) >= sizeof name || length == 0 || length % 4 != 0 ||
        length / 4 * 3 > sizeof bytes)
        return false;
    memcpy(name, text, (size_t)(colon - text));
    name[colon - text] = '\0';
    int size = EVP_DecodeBlock(bytes, (const unsigned char *)colon + 1, (int)length);
    size_t padding = (size_t)(text[strlen(text) - 1] == '=') + (size_t)(text[strlen(text) - 2] == '=');
    if (size < (int)padding)
        return false;
    atl_directory_update(directory, name, bytes, (size_t)size - padding);
    return true;
}

/* The gateway starts with this copy of the directory and then updates it from the nodes. */
static enum atl_code save_directory(const struct join_op *join_op, struct json_object *data,
                                    struct atl_error *err)
{
    struct json_object *list = NULL;
    char *path ATL_FREE_AT_EXIT = atl_format("%s/gateway/directory", join_op->state_dir);
    if (!json_object_object_get_ex(data, "record", &list) || !json_object_is_type(list, json_type_array))
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no records: does Atoll run there?");
    if (unlink(path) != 0 && errno != ENOENT)
        return atl_fail(err, ATL_E_IO, NULL, "cannot replace '%s': %s", path, strerror(errno));
    struct atl_directory *directory = atl_directory_new();
    atl_directory_persist(directory, path);
    bool good = true;
    size_t stores = 0;
    for (size_t i = 0; i < json_object_array_length(list) && good; i++) {
        const char *text = json_object_get_string(json_object_array_get_idx(list, i));
        good = text != NULL && add_record(directory, text);
    }
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        stores += atl_directory_key(directory, "config-store", atl_directory_at(directory, i)->node) != NULL;
    bool has_us = atl_directory_node(directory, join_op->name) != NULL;
    atl_directory_free(&directory);
    if (!good || stores == 0 || !has_us)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer lists no usable node");
    if (access(path, R_OK) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s'", path);
    (void)printf("'%s' is an associate; it knows %zu config-store%s\n", join_op->name, stores,
                 stores == 1 ? "" : "s");
    return ATL_OK;
}

static enum atl_code join_cluster(struct join_op *join_op, const char *token_text, struct atl_error *err)
{
    struct json_object *data = NULL;
    enum atl_code code = config_join_token_read(token_text, &join_op->token, err);
    if (code == ATL_OK && !config_address_towards(join_op->token.endpoint, join_op->address))
        code = atl_fail(err, ATL_E_UNAVAILABLE, NULL, "no route to %s", join_op->token.endpoint);
    if (code == ATL_OK)
        code = create_key(join_op, err);
    if (code == ATL_OK)
        code = request_admission(join_op, &data, err);
    if (code == ATL_OK)
        code = save_directory(join_op, data, err);
    json_object_put(data);
    return code;
}

static int print_usage_error(void)
{
    (void)fputs(usage, stderr);
    return 2;
}

int main(int argc, char **argv)
{
    char host[HOST_NAME_MAX + 1] = "";
    struct join_op join_op = {.state_dir = "/var/lib/atoll", .name = host};
    struct atl_error error = {0};
    int at = 1;
    (void)gethostname(host, sizeof host - 1); /* the node rejects an empty name */
    host[strcspn(host, ".")] = '\0';
    for (; at + 1 < argc && atl_text_begins(argv[at], "--"); at += 2) {
        if (strcmp(argv[at], "--state-dir") == 0)
            join_op.state_dir = argv[at + 1];
        else if (strcmp(argv[at], "--node") == 0)
            join_op.name = argv[at + 1];
        else
            return print_usage_error();
    }
    if (at + 1 == argc && strcmp(argv[at], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (at + 2 != argc || strcmp(argv[at], "join") != 0)
        return print_usage_error();
    if (join_cluster(&join_op, argv[at + 1], &error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "atoll-associate: %s\n", error.text);
    return 1;
}
