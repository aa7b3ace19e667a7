/* The handler of index methods. */
#include "guest/index.h"

#include <string.h>

#include "atoll/guest/v1/index.msg.h"
#include "core/guest/snapshots.h"

static void add_subpath(Atoll__Guest__V1__SubdirReply *reply, const char *rest, struct atl_arena *arena)
{
    Atoll__Guest__V1__Subdir *entry = pb_guest_subdir_new(arena);
    entry->name = entry->subdir = atl_arena_strndup(arena, rest, strcspn(rest, "/"));
    for (size_t i = 0; i < reply->n_entry; i++)
        if (strcmp(reply->entry[i]->name, entry->name) == 0)
            return;
    pb_guest_subdir_reply_add_entry(reply, arena, NULL, entry);
}

void compute_guest_rpc_index(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const char *own = atl_request_rpc(request)->path;
    size_t length = strlen(own);
    Atoll__Guest__V1__SubdirReply reply = pb_guest_subdir_reply();
    (void)input;
    (void)user;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++) {
        for (uint32_t i = 0; i < (*service)->count; i++) {
            const char *path = (*service)->rpcs[i].path;
            if (path != NULL && strncmp(path, own, length) == 0 && path[length] == '/')
                add_subpath(&reply, path + length + 1, atl_request_arena(request));
        }
    }
    atl_request_reply(request, &reply.base);
}

void compute_guest_rpc_snapshot_index(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    (void)input;
    (void)user;
    atl_request_reply(request, &compute_snapshots_index(atl_request_arena(request))->base);
}
