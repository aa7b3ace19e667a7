/* The configuration file of a node, and wake on LAN. */
#include <arpa/inet.h>
#include <errno.h>
#include <sys/socket.h>

#include "atoll/node/v1/host.msg.h"
#include "core/etc.h"
#include "io/fs.h"
#include "io/socket_address.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "pure/formats/lines.h"
#include "system/system.h"

constexpr int WAKE_PORT = 9;

static const struct atl_message *const table = &atl_msg_node_v1_NodeConfig;

struct config_file {
    struct atl_file file;
    struct atl_section *sections;
    size_t count;
};

static enum atl_code read_file(struct atl_oneshot *call, const char *node, struct config_file *config,
                               struct atl_error *err)
{
    struct atl_errors errors = {0};
    ATL_TRY(
        atl_oneshot_read(call, atl_arena_format(call->arena, "nodes/%s/config", node), &config->file, err));
    if (atl_guest_decode(table, config->file.bytes, config->file.size, call->arena, &config->sections,
                         &config->count, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "%s is not text; repair it with 'atoll store edit'",
                        config->file.path);

    for (size_t i = 0; i < errors.count; i++)
        atl_oneshot_warn(call, atl_arena_format(call->arena, "%s: %s: %s", config->file.path,
                                                errors.items[i].field, errors.items[i].text));
    return ATL_OK;
}

/* A file can hold what the API refuses. */
static void warn_about_unused(struct atl_oneshot *call, const struct config_file *config)
{
    struct atl_errors errors = {0};
    (void)atl_validate(table, config->sections[0].message, &errors);
    for (size_t i = 0; i < errors.count; i++)
        atl_oneshot_warn(call,
                         atl_arena_format(call->arena, "%s: '%s': %s; the value has no effect",
                                          config->file.path, errors.items[i].field, errors.items[i].text));
    for (size_t i = 0; i < config->sections[0].unknown_count; i++) {
        const char *key = config->sections[0].unknown[i].key;
        if (key != NULL && atl_message_field(table, key) == NULL)
            atl_oneshot_warn(call,
                             atl_arena_format(call->arena, "%s: '%.40s': unknown key; the line is ignored",
                                              config->file.path, key));
    }
}

enum atl_code node_read_config(struct atl_oneshot *call, const char *node,
                               Atoll__Node__V1__NodeConfig **ret_config, struct atl_error *err)
{
    struct config_file config;
    ATL_TRY(read_file(call, node, &config, err));
    *ret_config = (void *)config.sections[0].message;
    return ATL_OK;
}

static enum atl_code get_config(struct atl_oneshot *call, const Atoll__Node__V1__GetConfigRequest *in,
                                struct atl_error *err)
{
    struct config_file config;
    ATL_TRY(read_file(call, in->node, &config, err));
    warn_about_unused(call, &config);
    auto reply = pb_node_get_config_reply_new(call->arena);
    reply->config = (void *)config.sections[0].message;
    reply->digest = node_digest(call, config.file.bytes);
    const char *notes = reply->config->description ?: "";
    if (notes[0] != '\0' && notes[strlen(notes) - 1] != '\n') /* as in Proxmox VE */
        reply->config->description = atl_arena_format(call->arena, "%s\n", notes);

    const char *const *names = atl_message_field(call->rpc->input, "property")->values;
    for (size_t i = 0; in->property != NULL && names[i] != NULL; i++)
        if (strcmp(names[i], in->property) != 0)
            (void)atl_message_clear(table, &reply->config->base, names[i]);
    call->output = &reply->base;
    return ATL_OK;
}

static enum atl_code set_config(struct atl_oneshot *call, const Atoll__Node__V1__SetConfigRequest *in,
                                struct atl_error *err)
{
    struct config_file config;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(read_file(call, in->node, &config, err));
    ATL_TRY(node_check_digest(config.file.bytes, in->digest, err));

    char *rest = atl_arena_strdup(call->arena, in->delete_ ?: "");
    for (const char *name; (name = atl_text_item(&rest, ",;")) != NULL;) {
        const bool was_set = atl_message_clear(table, config.sections[0].message, name);
        const bool was_unread = atl_section_remove(config.sections, name) != NULL;
        const struct atl_deletion deletion = {
            .name = name,
            .is_known = was_set || was_unread || atl_message_field(table, name) != NULL ||
                        atl_text_begins(name, "acmedomain"),
            .is_set = in->config != NULL && atl_message_given(table, &in->config->base, name)};
        ATL_TRY(atl_deletion_check(deletion, err));
    }

    if (in->config != NULL)
        atl_message_merge(table, config.sections[0].message, &in->config->base, call->arena);
    atl_guest_encode(table, config.sections, config.count, &text);
    return atl_oneshot_write(call, &config.file, text.length > 0 ? text.data : "", err);
}

static enum atl_code send_wake(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *in,
                               struct atl_error *err)
{
    Atoll__Node__V1__NodeConfig *config = NULL;
    if (strcmp(in->node, call->node) == 0)
        return atl_fail(err, ATL_E_INVALID, "node", "node %s is running; it cannot wake itself", in->node);

    ATL_TRY(node_read_config(call, in->node, &config, err));
    const Atoll__Node__V1__WakeSetting *wake = config->wakeonlan;
    uint8_t packet[NODE_WAKE_BYTES];
    if (wake == NULL || wake->mac == NULL || !node_build_wake_packet(wake->mac, packet))
        return atl_fail(err, ATL_E_STATE, "node",
                        "node %s has no MAC address for wake on LAN; set it with 'atoll node set "
                        "--wakeonlan' while the node runs",
                        in->node);

    struct atl_socket_address to;
    if (!atl_socket_address_from_text(wake->broadcast_address ?: "255.255.255.255", WAKE_PORT, &to) ||
        to.any.sa_family != AF_INET)
        return atl_fail(err, ATL_E_STATE, "node", "the broadcast address of node %s is invalid", in->node);

    const int on = 1;
    const char *link = wake->bind_interface ?: "";
    ATL_CLOSE_AT_EXIT int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, link, (socklen_t)strlen(link)) != 0 ||
        sendto(fd, packet, sizeof packet, 0, &to.any, to.size) < 0)
        return atl_fail(err, ATL_E_IO, NULL,
                        "node %s cannot send the packet: %s; check bind-interface and broadcast-address",
                        call->node, strerror(errno));
    node_answer_text(call, wake->mac);
    return ATL_OK;
}

static enum atl_code refuse_key(struct atl_oneshot *, const Atoll__Node__V1__SetSubscriptionRequest *,
                                struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, "key", "Atoll needs no subscription and accepts no key");
}

ATL_ONESHOT(node_v1_NodeSettings_GetConfig) = {.answer = get_config};
ATL_ONESHOT(node_v1_NodeSettings_SetConfig) = {.answer = set_config};
ATL_ONESHOT(node_v1_NodeSettings_SendWake) = {.answer = send_wake};
ATL_ONESHOT(node_v1_NodeSettings_CheckSubscription) = {0};
ATL_ONESHOT(node_v1_NodeSettings_SetSubscription) = {.answer = refuse_key};
ATL_ONESHOT(node_v1_NodeSettings_DeleteSubscription) = {0};
