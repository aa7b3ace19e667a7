/* GET /cluster/check: queries all nodes about the guests' volumes; core/damage.h evaluates the replies. */
#include <string.h>

#include "atoll/backup/v1/inventory.msg.h"
#include "atoll/cluster/v1/check.msg.h"
#include "atoll/guest/v1/repairs.msg.h"
#include "bus/handlers.h"
#include "core/damage.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/storage/replica_record.h"
#include "storage.h"
#include "tools/source.h"
#include "tree/cache_ties.h"

/* --- Inspect, in a thread --- */

constexpr int LINKS_BYTES_MAX = 8 << 20;

/* ATL_E_ABSENT means that the volume is certainly not on this node. After any other error it is unknown. */
static enum atl_code inspect_volume(struct storage_job *job, const char *volid, const char **ret_holds)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    uint8_t sector[STORAGE_SECTOR];
    const char *id = atl_arena_strndup(&job->arena, volid, strcspn(volid, ":"));
    enum atl_code code = storage_job_storage(job, id, STORAGE_CONTENTS);
    if (code == ATL_E_STATE && !storage_is_on_node(job->storage, job->agent->node))
        return ATL_E_ABSENT;
    if (code != ATL_OK)
        return code;
    if (storage_volume_parse(volid, NULL, &job->volume, NULL) != ATL_OK)
        return atl_fail(&job->err, ATL_E_ABSENT, NULL, "the name is invalid");
    if (job->driver->activate(job->storage, &job->err) != ATL_OK)
        return ATL_E_STATE;
    if (job->volume.is_plain != (storage_access_of(job->storage) == STORAGE_DEVICES))
        return atl_fail(&job->err, ATL_E_ABSENT, NULL, "the name is invalid");
    if (storage_manages(job->storage, &job->volume)) /* it has no other format */
        return job->driver->inspect(job->storage, &job->volume, &(struct storage_info){0}, &job->err);
    struct storage_info info = {0};
    if (job->volume.format == STORAGE_QCOW2 &&
        job->driver->inspect(job->storage, &job->volume, &info, NULL) == ATL_OK && info.path[0] != '\0')
        return ATL_OK; /* the first sector may be in any of its layers */
    code = job->driver->open(job->storage, &job->volume, &fd, &job->err);
    if (code == ATL_E_ABSENT)
        return atl_fail(&job->err, code, NULL, "the storage has no such volume");
    enum storage_format format = job->volume.format;
    if (code != ATL_OK || (format != STORAGE_RAW && format != STORAGE_QCOW2 && format != STORAGE_ISO_IMAGE))
        return code;
    code = storage_source_first_sector(fd, format, sector, NULL);
    if (code != ATL_OK)
        return atl_fail(&job->err, code, NULL, "cannot read volume '%s'", volid);
    *ret_holds = storage_probe_head(sector);
    return ATL_OK;
}

struct listing {
    struct storage_job *job;
    Atoll__Cluster__V1__InspectReply *reply;
    size_t capacity;
};

static bool add_disk(const struct storage_volume *volume, const struct storage_info *, void *user)
{
    struct listing *listing = user;
    struct atl_arena *arena = &listing->job->arena;
    pb_cluster_inspect_reply_add_disk(listing->reply, arena, &listing->capacity,
                                      atl_arena_strdup(arena, storage_volume_to_text(volume, arena)));
    return true;
}

/* A storage that fails shows in the findings of its guests. */
static void list_disks(struct storage_job *job, Atoll__Cluster__V1__InspectReply *reply)
{
    struct listing listing = {.job = job, .reply = reply};
    for (size_t i = 0; i < job->config.count; i++)
        if (storage_job_storage(job, job->config.storages[i].id, STORAGE_CONTENTS) == ATL_OK &&
            !job->driver->is_backup_server && job->driver->activate(job->storage, NULL) == ATL_OK)
            (void)job->driver->list(job->storage, STORAGE_IMAGES, 0, add_disk, &listing, NULL);
}

/* Each line of an interface begins with "NAME:". */
static void list_links(struct atl_arena *arena, Atoll__Cluster__V1__InspectReply *reply)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    size_t capacity = 0;
    if (atl_fs_read("/proc/self/net/dev", LINKS_BYTES_MAX, NULL, &text, NULL) != ATL_OK)
        return;
    for (const char *line = text.data; *line != '\0'; line = atl_text_next_line(line)) {
        const char *name = line + strspn(line, " ");
        const size_t length = strcspn(name, ":\n");
        if (name[length] == ':')
            pb_cluster_inspect_reply_add_link(reply, arena, &capacity,
                                              atl_arena_strndup(arena, name, length));
    }
}

static void inspect_volumes(struct storage_job *job)
{
    const Atoll__Cluster__V1__InspectRequest *params = (const void *)job->input;
    auto reply = pb_cluster_inspect_reply_new(&job->arena);
    reply->volume = atl_arena_array(&job->arena, Atoll__Cluster__V1__InspectedVolume *, params->n_volid + 1);
    for (size_t i = 0; i < params->n_volid; i++) {
        auto seen = pb_cluster_inspected_volume_new(&job->arena);
        const char *holds = NULL;
        enum atl_code code = inspect_volume(job, params->volid[i], &holds);
        if (code == ATL_E_ABSENT)
            seen->absent = atl_arena_strdup(&job->arena, job->err.text);
        else if (code != ATL_OK)
            seen->unreadable = atl_arena_strdup(&job->arena, job->err.text);
        else if (holds != NULL)
            seen->holds = atl_arena_strdup(&job->arena, holds);
        reply->volume[reply->n_volume++] = seen;
    }
    if (params->lists_disks) {
        list_disks(job, reply);
        list_links(&job->arena, reply);
    }
    job->code = ATL_OK;
    job->output = &reply->base;
}

static void rpc_inspect(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Cluster__V1__InspectRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job != NULL)
        storage_job_submit(job, inspect_volumes);
}

/* --- Check --- */

constexpr int NODES_MAX = ATL_DIRECTORY_NODES + 1;
constexpr int CHECKS_MAX = 4;

struct peer {
    struct check *check;
    const char *node;
    size_t volume_count; /* volumes in the last query */
    Atoll__Cluster__V1__NodeLinks *links;
    bool failed;
};

/* Lives in the request's arena. The request is answered when the last call has finished. */
struct check {
    struct storage_agent *agent;
    struct atl_request *request;
    struct storage_config config;
    struct storage_uses uses;
    struct storage_damage *damage;
    enum storage_round round;
    struct peer peers[NODES_MAX];
    size_t peer_count;
    size_t open_calls;
    Atoll__Cluster__V1__ListDanglingRequest page;
};

static void on_dangling_reply(const struct atl_reply *reply, void *user);

static void query_references(struct check *check)
{
    (void)atl_bus_call(check->agent->bus, &atl_rpc_cluster_v1_ReferenceCheck_ListDangling, &check->page.base,
                       NULL, on_dangling_reply, check);
}

static void on_dangling_reply(const struct atl_reply *reply, void *user)
{
    struct check *check = user;
    struct atl_arena *arena = check->uses.arena;
    const Atoll__Cluster__V1__ListDanglingReply *page = (const void *)reply->output;
    if (reply->code != ATL_OK) {
        storage_damage_unchecked(
            check->damage, check->agent->node,
            atl_arena_format(arena, "cannot check the references: %s", reply->error.text));
    } else if (storage_damage_add_dangling(check->damage, page) && page->next != NULL) {
        check->page.from = atl_arena_strdup(arena, page->next);
        query_references(check);
        return;
    }
    check->agent->checks--;
    (void)atl_request_reply(check->request, &storage_damage_finish(check->damage)->base);
}

static void on_unfinished_reply(const struct atl_reply *reply, void *user)
{
    struct peer *peer = user;
    struct check *check = peer->check;
    if (reply->code == ATL_OK)
        storage_damage_add_unfinished(check->damage, peer->node, (const void *)reply->output);
    else if (!peer->failed)
        storage_damage_unchecked(check->damage, peer->node,
                                 atl_arena_format(check->uses.arena,
                                                  "cannot list the unfinished operations: %s",
                                                  reply->error.text));
    if (--check->open_calls == 0)
        query_references(check);
}

static void on_backups_reply(const struct atl_reply *reply, void *user)
{
    struct check *check = user;
    if (reply->code == ATL_OK)
        storage_damage_add_backups(check->damage, (const void *)reply->output);
    else
        storage_damage_unchecked(
            check->damage, check->agent->node,
            atl_arena_format(check->uses.arena, "cannot list the backups: %s", reply->error.text));
    if (--check->open_calls == 0)
        query_references(check);
}

/* The caller learns only of the backups that the caller may list. */
static void query_backups(struct check *check)
{
    const Atoll__Backup__V1__InventoryRequest request = pb_backup_inventory_request();
    struct atl_call_options options = {.deadline = atl_request_remaining(check->request) / 2};
    options.assertion = atl_request_assertion(check->request, &options.assertion_size);
    check->open_calls++;
    (void)atl_bus_call(check->agent->bus, &atl_rpc_backup_v1_Inventory_ListGuests, &request.base, &options,
                       on_backups_reply, check);
}

static void query_unfinished(struct check *check)
{
    const Atoll__Guest__V1__ListUnfinishedRequest request = pb_guest_list_unfinished_request();
    check->open_calls = check->peer_count;
    if (storage_damage_needs_backups(check->damage))
        query_backups(check);
    for (size_t i = 0; i < check->peer_count; i++)
        (void)atl_bus_call(check->agent->bus, &atl_rpc_guest_v1_Repairs_ListUnfinished, &request.base,
                           &(const struct atl_call_options){.node = i > 0 ? check->peers[i].node : NULL},
                           on_unfinished_reply, &check->peers[i]);
}

static void keep_links(struct peer *peer, const Atoll__Cluster__V1__InspectReply *seen)
{
    struct atl_arena *arena = peer->check->uses.arena;
    size_t capacity = 0;
    for (size_t i = 0; peer->links->n_link == i && i < seen->n_link; i++)
        pb_cluster_node_links_add_link(peer->links, arena, &capacity, atl_arena_strdup(arena, seen->link[i]));
}

static void query_nodes(struct check *check, enum storage_round round);

static void on_inspect_reply(const struct atl_reply *reply, void *user)
{
    struct peer *peer = user;
    struct check *check = peer->check;
    const Atoll__Cluster__V1__InspectReply *seen = (const void *)reply->output;
    peer->failed = reply->code != ATL_OK || seen->n_volume != peer->volume_count;
    if (peer->failed)
        storage_damage_unchecked(
            check->damage, peer->node,
            atl_arena_format(check->uses.arena, "cannot query the node: %s",
                             reply->code != ATL_OK ? reply->error.text : "its answer is incomplete"));
    else
        storage_damage_add_reply(check->damage, check->round, peer->node, seen);
    if (!peer->failed)
        keep_links(peer, seen);
    if (--check->open_calls == 0 && check->round == STORAGE_ROUND_OWN)
        query_nodes(check, STORAGE_ROUND_SEARCH);
    if (check->open_calls == 0)
        query_unfinished(check);
}

static void query_nodes(struct check *check, enum storage_round round)
{
    check->round = round;
    for (size_t i = 0; i < check->peer_count; i++) {
        struct peer *peer = &check->peers[i];
        if (peer->failed)
            continue;
        const Atoll__Cluster__V1__InspectRequest *query =
            storage_damage_build_query(check->damage, round, peer->node);
        const struct atl_call_options options = {
            .node = strcmp(peer->node, check->agent->node) != 0 ? peer->node : NULL};
        peer->volume_count = query->n_volid;
        check->open_calls++;
        (void)atl_bus_call(check->agent->bus, &atl_rpc_cluster_v1_GuestCheck_Inspect, &query->base, &options,
                           on_inspect_reply, peer);
    }
}

static size_t list_nodes(const struct storage_agent *agent, struct atl_arena *arena,
                         const char *ret_nodes[NODES_MAX])
{
    size_t count = 0;
    ret_nodes[count++] = agent->node;
    for (size_t i = 0; i < atl_directory_count(agent->program->directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(agent->program->directory, i);
        if (!node->associate && strcmp(node->node, agent->node) != 0)
            ret_nodes[count++] = atl_arena_strdup(arena, node->node);
    }
    return count;
}

static enum atl_code rpc_check(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Cluster__V1__GuestCheckRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct check *check = atl_arena_new(arena, struct check);
    const char *nodes[NODES_MAX];
    if (agent->checks >= CHECKS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%d checks are already running, try again later", CHECKS_MAX);
    ATL_TRY(storage_read_config(agent, arena, &check->config, err));
    agent->checks++;
    check->agent = agent;
    check->request = request;
    check->uses = (struct storage_uses){.arena = arena, .config = &check->config};
    storage_read_uses(agent, NULL, &check->uses);
    check->peer_count = list_nodes(agent, arena, nodes);
    check->page = pb_cluster_list_dangling_request();
    for (size_t i = 0; i < check->peer_count; i++) {
        check->peers[i] =
            (struct peer){.check = check, .node = nodes[i], .links = pb_cluster_node_links_new(arena)};
        pb_cluster_node_links_set_node(check->peers[i].links, nodes[i]);
        pb_cluster_list_dangling_request_add_node(&check->page, arena, NULL, check->peers[i].links);
    }
    check->damage = storage_damage_new(&check->uses, nodes, check->peer_count);
    const struct atl_file *resources = atl_tree_cache_get(agent->tree_cache, "ha/resources.cfg");
    if (resources != NULL)
        storage_damage_read_ha(check->damage, resources->bytes, resources->size);
    const struct atl_ties ties = atl_tree_cache_ties(agent->tree_cache, true, arena);
    for (size_t i = 0; i < check->uses.guest_count; i++) {
        const struct storage_guest *guest = check->uses.guests[i];
        storage_damage_read_ties(check->damage, guest, &ties,
                                 atl_tree_cache_plain(atl_tree_cache_get(agent->tree_cache, guest->file)));
        const struct atl_file *record =
            atl_tree_cache_get(agent->tree_cache, atl_replica_path(guest->vmid, arena));
        if (record != NULL)
            storage_damage_read_replicas(check->damage, guest, record->bytes, record->size);
    }
    query_nodes(check, STORAGE_ROUND_OWN);
    return ATL_OK;
}

ATL_HANDLERS(cluster_v1_GuestCheck, struct storage_agent, .Check_try = rpc_check, .Inspect = rpc_inspect);

void storage_serve_check(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, cluster_v1_GuestCheck, agent);
}
