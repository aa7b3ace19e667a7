/* Lists the subpaths of a path of the API. */
#include <string.h>

#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/notification/v1/notification.atl.h"
#include "bus/handlers.h"
#include "host/module.h"

static void add_subpath(const struct atl_rpc *rpc, const char *parent, struct atl_list *names,
                        struct atl_arena *arena)
{
    size_t length = strlen(parent);
    if (rpc->path == NULL || strncmp(rpc->path, parent, length) != 0 || rpc->path[length] != '/')
        return;
    const char *name = rpc->path + length + 1;
    if (name[0] != '{')
        atl_list_add(names, atl_arena_strndup(arena, name, strcspn(name, "/")), arena);
}

static void list_subpaths(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    (void)input;
    (void)user;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_list names = {0};
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (size_t i = 0; i < (*service)->count; i++)
            add_subpath(&(*service)->rpcs[i], atl_request_rpc(request)->path, &names, arena);
    Atoll__Node__V1__IndexReply reply = pb_node_index_reply();
    for (size_t i = 0; i < names.count; i++) {
        Atoll__Node__V1__IndexEntry *entry = pb_node_index_entry_new(arena);
        entry->name = entry->subdir = entry->id = atl_arena_strdup(arena, names.items[i]);
        pb_node_index_reply_add_entry(&reply, arena, NULL, entry);
    }
    atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(notification_v1_NotificationIndex, void, .Index_any = list_subpaths,
             .EndpointIndex_any = list_subpaths);

ATL_HANDLERS(certificate_v1_CertificateIndex, void, .Index_any = list_subpaths,
             .NodeAcmeIndex_any = list_subpaths, .AcmeIndex_any = list_subpaths);

ATL_HANDLERS(node_v1_NodeIndex, void, .Index_any = list_subpaths, .ClusterIndex_any = list_subpaths,
             .AptIndex_any = list_subpaths, .ServiceIndex_any = list_subpaths,
             .TaskIndex_any = list_subpaths);

void compute_host_serve_indexes(struct atl_bus *bus)
{
    ATL_SERVE(bus, notification_v1_NotificationIndex, NULL);
    ATL_SERVE(bus, certificate_v1_CertificateIndex, NULL);
    ATL_SERVE(bus, node_v1_NodeIndex, NULL);
}
