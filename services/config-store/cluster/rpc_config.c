/* /cluster/config: shows the cluster's configuration and starts the cluster tasks. */
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/work.msg.h"
#include "atoll/ha/v1/state.atl.h"
#include "bus/handlers.h"
#include "cluster/internal.h"
#include "core/cluster/backup.h"
#include "ha/paths.h"
#include "pure/codec/codec.h"
#include "task/request.h"
#include "view/view.h"

constexpr int API_VERSION = 1;
constexpr int HEX_DIGEST = 64;

enum atl_code config_links_read(Atoll__Cluster__V1__LinkSlot *const *slots, size_t count,
                                const char *ret_links[CONFIG_LINKS_MAX], struct atl_error *err)
{
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__LinkSlot *slot = slots[i];
        char field[16];
        (void)snprintf(field, sizeof field, "link%u", slot->index);
        if (slot->index >= CONFIG_LINKS_MAX || slot->value == NULL ||
            !config_address_valid(slot->value->address))
            return atl_fail(err, ATL_E_INVALID, field,
                            "give an IP address at which the other nodes can reach the node");
        ret_links[slot->index] = slot->value->address;
    }
    if (ret_links[0] == NULL && ret_links[1] != NULL)
        return atl_fail(err, ATL_E_INVALID, "link0", "link1 requires link0");
    return ATL_OK;
}

/* --- tasks --- */

/* Returns a task specification with the fields that all tasks need, in the arena. */
static Atoll__Cluster__V1__ClusterWork *new_spec(struct config_service *config,
                                                 const char *const links[CONFIG_LINKS_MAX],
                                                 struct atl_arena *arena)
{
    auto spec = pb_cluster_cluster_work_new(arena);
    spec->node = atl_arena_strdup(arena, config->program->node);
    spec->state_dir = atl_arena_strdup(arena, config->program->state_dir);
    spec->run_dir = atl_arena_strdup(arena, config->program->run_dir);
    spec->user = config->cluster->user;
    if (config->cluster->node_files.crash_file != NULL)
        spec->crash_file = atl_arena_strdup(arena, config->cluster->node_files.crash_file);
    pb_cluster_cluster_work_set_certificate_life(spec, config->cluster->node_files.life_s);
    if (config->cluster->node_files.supervisor != NULL)
        spec->supervisor = atl_arena_strdup(arena, config->cluster->node_files.supervisor);
    spec->link = atl_arena_array(arena, char *, CONFIG_LINKS_MAX);
    for (size_t i = 0; i < CONFIG_LINKS_MAX && links[i] != NULL; i++)
        spec->link[spec->n_link++] = atl_arena_strdup(arena, links[i]);
    return spec;
}

static void begin_task(struct config_service *config, struct atl_request *request, const char *type,
                       const Atoll__Cluster__V1__ClusterWork *spec)
{
    const char *id = spec->cluster ?: "";
    atl_task_reply(config->cluster->tasks, request,
                   (struct atl_task_start){.type = type, .id = id, .spec = &spec->base});
}

/* Errors: ATL_E_STATE the node is already in a cluster, or its watchdog would reset it while the tree moves.
 */
static enum atl_code require_standalone(const struct config_service *config, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (config->cluster->members != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is already in cluster '%s'",
                        config->cluster->conf.cluster);
    const struct config_file *file =
        config_tree_get(config_store_ahead(config->store),
                        atl_arena_format(&arena, ATL_HA_HEARTBEAT "%s", config->program->node));
    const Atoll__Ha__V1__Heartbeat *heartbeat =
        file != NULL ? (const void *)atl_unpack(&atl_msg_ha_v1_Heartbeat, file->bytes, file->size, &arena)
                     : NULL;
    if (heartbeat != NULL && heartbeat->armed)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "the armed watchdog would reset this node while its configuration moves; run 'atoll ha "
            "disarm freeze' first, and 'atoll ha arm' afterwards");
    return ATL_OK;
}

static enum atl_code handle_create(struct config_service *config, struct atl_request *request,
                                   const Atoll__Cluster__V1__CreateClusterRequest *params,
                                   struct atl_error *err)
{
    const char *links[CONFIG_LINKS_MAX] = {NULL};
    ATL_TRY(require_standalone(config, err));
    ATL_TRY(config_links_read(params->link, params->n_link, links, err));
    Atoll__Cluster__V1__ClusterWork *spec = new_spec(config, links, atl_request_arena(request));
    spec->cluster = params->clustername;
    spec->has_nodeid = params->has_nodeid;
    spec->nodeid = params->nodeid;
    spec->has_votes = params->has_votes;
    spec->votes = params->votes;
    pb_cluster_cluster_work_set_token_coefficient(
        spec, params->has_token_coefficient ? params->token_coefficient : CONFIG_TOKEN_COEFFICIENT_MS);
    begin_task(config, request, "clustercreate", spec);
    return ATL_OK;
}

static char *guest_ids(struct config_service *config, struct atl_arena *arena)
{
    const struct config_tree *tree = config_store_tree(config->store);
    struct atl_buf ids ATL_BUF_AT_EXIT = {0};
    for (size_t i = 0; i < tree->guest_count; i++)
        atl_buf_printf(&ids, "%s%u", i > 0 ? "," : "", tree->guests[i].vmid);
    return ids.length > 0 ? atl_arena_strdup(arena, ids.data) : NULL;
}

struct join_options { /* common to the join by password and the join by token */
    Atoll__Cluster__V1__LinkSlot *const *link;
    size_t n_link;
    bool has_nodeid;
    uint32_t nodeid;
    bool has_votes;
    uint32_t votes;
};

/* Returns NULL if it has refused the request. */
static Atoll__Cluster__V1__ClusterWork *new_join_spec(struct config_service *config,
                                                      struct atl_request *request,
                                                      const struct join_options *params)
{
    const char *links[CONFIG_LINKS_MAX] = {NULL};
    struct atl_error error = {0};
    if (require_standalone(config, &error) != ATL_OK ||
        config_links_read(params->link, params->n_link, links, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return NULL;
    }
    if (config_tree_get(config_store_ahead(config->store), "ceph.conf") != NULL) {
        config_refuse(
            request, ATL_E_STATE, NULL,
            "this node has a Ceph cluster, whose keys a join would replace; create the cluster here, or run "
            "'atoll ceph purge'");
        return NULL;
    }
    Atoll__Cluster__V1__ClusterWork *spec = new_spec(config, links, atl_request_arena(request));
    spec->has_nodeid = params->has_nodeid;
    spec->nodeid = params->nodeid;
    spec->has_votes = params->has_votes;
    spec->votes = params->votes;
    spec->vmids = guest_ids(config, atl_request_arena(request));
    return spec;
}

/* Returns ADDRESS:PORT, with fallback_port if the host has no port. */
static char *endpoint_of(const char *host, const char *fallback_port, struct atl_arena *arena)
{
    bool bare_six = host[0] != '[' && strchr(host, ':') != strrchr(host, ':');
    bool has_port = !bare_six && strrchr(host, ':') != NULL && host[strlen(host) - 1] != ']';
    if (has_port)
        return atl_arena_strdup(arena, host);
    return atl_arena_format(arena, bare_six ? "[%s]:%s" : "%s:%s", host, fallback_port);
}

static void handle_join(struct config_service *config, struct atl_request *request,
                        const Atoll__Cluster__V1__JoinClusterRequest *params)
{
    const struct join_options common = {.link = params->link,
                                        .n_link = params->n_link,
                                        .has_nodeid = params->has_nodeid,
                                        .nodeid = params->nodeid,
                                        .has_votes = params->has_votes,
                                        .votes = params->votes};
    Atoll__Cluster__V1__ClusterWork *spec = new_join_spec(config, request, &common);
    if (spec == NULL)
        return;
    spec->endpoint = endpoint_of(params->hostname, "8006", atl_request_arena(request));
    spec->fingerprint = params->fingerprint;
    pb_cluster_cluster_work_set_username(spec, params->username ?: "root@pam");
    spec->password = params->password;
    begin_task(config, request, "clusterjoin", spec);
}

static enum atl_code handle_join_token(struct config_service *config, struct atl_request *request,
                                       const Atoll__Cluster__V1__JoinWithTokenRequest *params,
                                       struct atl_error *err)
{
    const struct join_options common = {.link = params->link,
                                        .n_link = params->n_link,
                                        .has_nodeid = params->has_nodeid,
                                        .nodeid = params->nodeid,
                                        .has_votes = params->has_votes,
                                        .votes = params->votes};
    struct config_join_token token;
    ATL_TRY(config_join_token_read(params->token, &token, err));
    Atoll__Cluster__V1__ClusterWork *spec = new_join_spec(config, request, &common);
    if (spec == NULL)
        return ATL_OK;
    spec->endpoint =
        endpoint_of(params->hostname, strrchr(token.endpoint, ':') + 1, atl_request_arena(request));
    spec->fingerprint = token.fingerprint;
    spec->secret = token.secret;
    begin_task(config, request, "clusterjoin", spec);
    return ATL_OK;
}

/* Starts a backup or restore task. */
static void begin_file_task(struct config_service *config, struct atl_request *request, const char *type,
                            const char *file, bool revives_accounts)
{
    static const char *const no_links[CONFIG_LINKS_MAX] = {NULL};
    if (!config_backup_name_valid(file)) {
        config_refuse(request, ATL_E_INVALID, "file", "'%s' is not a valid backup name", file);
        return;
    }
    Atoll__Cluster__V1__ClusterWork *spec = new_spec(config, no_links, atl_request_arena(request));
    spec->file = atl_arena_strdup(atl_request_arena(request), file);
    pb_cluster_cluster_work_set_revive_accounts(spec, revives_accounts);
    begin_task(config, request, type, spec);
}

static void handle_backup(struct config_service *config, struct atl_request *request,
                          const Atoll__Cluster__V1__BackupTreeRequest *in)
{
    begin_file_task(config, request, "clusterbackup", in->file, false);
}

static void handle_restore(struct config_service *config, struct atl_request *request,
                           const Atoll__Cluster__V1__RestoreTreeRequest *in)
{
    begin_file_task(config, request, "clusterrestore", in->file, in->revive_accounts);
}

/* --- reading --- */

static void handle_nodes(struct config_service *config, struct atl_request *request,
                         const Atoll__Cluster__V1__ListConfigNodesRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct config_corosync conf = {.count = 0};
    if (config_cluster_conf(config->cluster, arena, &conf, NULL) != ATL_OK)
        conf.count = 0; /* standalone: an empty list */
    auto reply = pb_cluster_list_config_nodes_reply();
    reply.entry = atl_arena_array(arena, Atoll__Cluster__V1__ConfigNodesRow *, conf.count + 1);
    for (size_t i = 0; i < conf.count; i++) {
        const struct config_corosync_node *node = &conf.nodes[i];
        auto row = pb_cluster_config_nodes_row_new(arena);
        row->node = row->name = atl_arena_strdup(arena, node->name);
        pb_cluster_config_nodes_row_set_nodeid(row, node->id);
        pb_cluster_config_nodes_row_set_quorum_votes(row, node->votes);
        row->ring0_addr = atl_arena_strdup(arena, node->links[0]);
        if (node->links[1] != NULL)
            row->ring1_addr = atl_arena_strdup(arena, node->links[1]);
        reply.entry[reply.n_entry++] = row;
    }
    (void)atl_request_reply(request, &reply.base);
}

static Atoll__Cluster__V1__GetTotemReply *build_totem(const struct config_corosync *conf,
                                                      struct atl_arena *arena)
{
    auto reply = pb_cluster_get_totem_reply_new(arena);
    if (conf->cluster == NULL)
        return reply;
    reply->cluster_name = atl_arena_strdup(arena, conf->cluster);
    pb_cluster_get_totem_reply_set_config_version(reply, conf->version);
    pb_cluster_get_totem_reply_set_token(reply, CONFIG_TOKEN_MS);
    pb_cluster_get_totem_reply_set_token_coefficient(reply, conf->token_coefficient);
    pb_cluster_get_totem_reply_set_transport(reply, "knet");
    pb_cluster_get_totem_reply_set_version(reply, "2");
    return reply;
}

static void handle_totem(struct config_service *config, struct atl_request *request,
                         const Atoll__Cluster__V1__GetTotemRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct config_corosync conf = {.count = 0};
    if (config_cluster_conf(config->cluster, arena, &conf, NULL) != ATL_OK)
        conf = (struct config_corosync){.count = 0}; /* standalone: an empty answer */
    (void)atl_request_reply(request, &build_totem(&conf, arena)->base);
}

static void handle_api_version(struct config_service *, struct atl_request *request,
                               const Atoll__Cluster__V1__GetApiVersionRequest *)
{
    auto reply = pb_cluster_get_api_version_reply();
    pb_cluster_get_api_version_reply_set_version(&reply, API_VERSION);
    (void)atl_request_reply(request, &reply.base);
}

static char *digest_of(const struct config_file *file, struct atl_arena *arena)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    char *text = atl_arena_alloc(arena, HEX_DIGEST + 1);
    int done = EVP_Digest(file->bytes, file->size, digest, NULL, EVP_sha256(), NULL);
    atl_assert(done == 1);
    for (size_t i = 0; i < HEX_DIGEST / 2; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", digest[i]);
    return text;
}

static Atoll__Cluster__V1__JoinNodeRow *join_row(struct config_service *config,
                                                 const struct config_corosync_node *node,
                                                 struct atl_arena *arena)
{
    auto row = pb_cluster_join_node_row_new(arena);
    row->name = atl_arena_strdup(arena, node->name);
    pb_cluster_join_node_row_set_nodeid(row, node->id);
    pb_cluster_join_node_row_set_quorum_votes(row, node->votes);
    row->pve_addr = row->ring0_addr = atl_arena_strdup(arena, node->links[0]);
    size_t count = 0;
    struct config_node_row *const *known = config_status_nodes(config_view_status(config->view), &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(known[i]->name, node->name) == 0 && known[i]->fingerprint[0] != '\0')
            row->pve_fp = known[i]->fingerprint;
    return row;
}

static enum atl_code handle_join_info(struct config_service *config, struct atl_request *request,
                                      const Atoll__Cluster__V1__GetJoinInfoRequest *params,
                                      struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct config_corosync conf;
    auto reply = pb_cluster_get_join_info_reply();
    ATL_TRY(config_cluster_conf(config->cluster, arena, &conf, err));
    const char *preferred = params->node ?: config->program->node;
    if (config_corosync_find(&conf, preferred) == NULL)
        return atl_fail(err, ATL_E_INVALID, "node",
                        ATL_CODED("node-not-in-cluster", "node '%s' is not in the cluster"), preferred);
    reply.preferred_node = atl_arena_strdup(arena, preferred);
    reply.config_digest =
        digest_of(config_tree_get(config_store_ahead(config->store), CONFIG_COROSYNC_CONF), arena);
    reply.totem = build_totem(&conf, arena);
    reply.nodelist = atl_arena_array(arena, Atoll__Cluster__V1__JoinNodeRow *, conf.count + 1);
    for (size_t i = 0; i < conf.count; i++)
        reply.nodelist[reply.n_nodelist++] = join_row(config, &conf.nodes[i], arena);
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(cluster_v1_ClusterConfig, struct config_service, .CreateCluster_try = handle_create,
             .ListConfigNodes = handle_nodes, .AddNode = config_handle_add_node,
             .AdmitNode = config_handle_admit_node, .RemoveNode = config_handle_remove_node,
             .MoveGuest = config_handle_move_guest, .MoveTemplate = config_handle_move_template,
             .ForgetGuest = config_handle_forget_guest, .ForgetGuestPreview = config_handle_forget_guest,
             .LeaveCluster_try = config_handle_leave, .SetExpected_try = config_handle_expected,
             .GetJoinInfo_try = handle_join_info, .JoinCluster = handle_join,
             .JoinWithToken_try = handle_join_token, .MakeJoinToken_try = config_handle_make_join_token,
             .BackupTree = handle_backup, .RestoreTree = handle_restore, .GetTotem = handle_totem,
             .GetQdevice = config_handle_get_qdevice, .AddWitness_try = config_handle_add_witness,
             .RemoveWitness_try = config_handle_remove_witness, .AdmitWitness = config_handle_admit_witness,
             .SyncWitness_try = config_handle_sync_witness, .ListAssociates = config_handle_list_associates,
             .AddAssociate_try = config_handle_add_associate, .AdmitAssociate = config_handle_admit_associate,
             .RemoveAssociate_try = config_handle_remove_associate, .GetApiVersion = handle_api_version);

void config_serve_cluster_config(struct config_service *config)
{
    ATL_SERVE(config->bus, cluster_v1_ClusterConfig, config);
    config_serve_peers(config);
}
