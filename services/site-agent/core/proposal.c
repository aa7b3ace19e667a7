/* A storage or network keeps its name if the target has it. Otherwise the first choice takes its place. */
#include "core/proposal.h"

#include "atoll/site/v1/site.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static void list_choices(Atoll__Site__V1__MoveProposal *proposal, const struct site_host *host,
                         const char *type, struct atl_arena *arena)
{
    int64_t most_space = -1;
    size_t capacity = 0;
    for (size_t i = 0; i < host->storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *storage = host->storages->entry[i];
        if (!site_storage_accepts(storage, type))
            continue;
        char *name = atl_arena_strdup(arena, storage->storage ?: "");
        ATL_APPEND(arena, proposal->storages, proposal->n_storages, &capacity, name);
        if (storage->avail <= most_space)
            continue;
        most_space = storage->avail;
        proposal->storages[proposal->n_storages - 1] = proposal->storages[0];
        proposal->storages[0] = name;
    }

    capacity = 0;
    for (size_t i = 0; i < host->bridges->n_entry; i++)
        pb_site_move_proposal_add_bridges(proposal, arena, &capacity, host->bridges->entry[i]->iface ?: "");
}

static const char *propose_map(char *const *choices, size_t count, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf map = {0};
    atl_buf_text(&map, count > 0 ? choices[0] : "1");
    for (size_t i = 1; i < count; i++)
        atl_buf_printf(&map, ",%s:%s", choices[i], choices[i]);
    return atl_arena_strdup(arena, map.data);
}

static const struct site_host *choose_host(const Atoll__Site__V1__MoveRequest *request, const char *type,
                                           const struct site_devices *devices, const struct site_hosts *hosts,
                                           struct atl_arena *arena)
{
    const struct site_mapping given = {.storages = request->target_storage,
                                       .bridges = request->target_bridge};
    if (request->target_node != NULL)
        return ATL_FIND(hosts->items, hosts->count, node, request->target_node);
    for (size_t i = 0; i < hosts->count; i++)
        if (site_host_find_obstacle(&hosts->items[i], type, devices, &given, arena) == NULL)
            return &hosts->items[i];
    return hosts->count > 0 ? hosts->items : NULL;
}

Atoll__Site__V1__MoveProposal *site_propose(const Atoll__Site__V1__MoveRequest *request, const char *type,
                                            const struct site_devices *devices,
                                            const struct site_hosts *hosts, struct atl_arena *arena)
{
    auto proposal = pb_site_move_proposal_new(arena);
    for (size_t i = 0; i < hosts->count; i++)
        pb_site_move_proposal_add_nodes(proposal, arena, NULL, hosts->items[i].node);
    const struct site_host *host = choose_host(request, type, devices, hosts, arena);
    if (host == NULL) {
        pb_site_move_proposal_add_problems(proposal, arena, NULL, "the target node is not online");
        return proposal;
    }

    list_choices(proposal, host, type, arena);
    const struct site_mapping mapping = {
        .storages = request->target_storage ?: propose_map(proposal->storages, proposal->n_storages, arena),
        .bridges = request->target_bridge ?: propose_map(proposal->bridges, proposal->n_bridges, arena)};
    pb_site_move_proposal_set_target_node(proposal, host->node);
    proposal->target_storage = site_mapping_pairs(&mapping, devices, SITE_DISK, arena);
    proposal->target_bridge = site_mapping_pairs(&mapping, devices, SITE_NETWORK, arena);
    if (strchr(proposal->target_bridge, ':') == NULL)
        proposal->target_bridge = NULL;

    const char *obstacle = site_host_find_obstacle(host, type, devices, &mapping, arena);
    if (obstacle != NULL)
        pb_site_move_proposal_add_problems(proposal, arena, NULL, obstacle);
    return proposal;
}
