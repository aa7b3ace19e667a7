/* Makes this node's etcd a member when the node gets its vote after joining. core/cluster/voter.h decides. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/cluster/v1/work.msg.h"
#include "cluster/daemons.h"
#include "cluster/internal.h"
#include "core/cluster/voter.h"
#include "io/log.h"

constexpr atl_ns CALL_TIMEOUT = 5 * ATL_SECOND;
constexpr atl_ns CHECK_EVERY = 20 * ATL_SECOND; /* while the local etcd is a member */

struct config_voter {
    struct config_cluster *cluster;
    struct atl_etcd_call *call;
    struct config_voter_view view;
    uint64_t member; /* id of the member with our address */
    atl_ns check_at;
    bool is_storing;
    char *url; /* peer URL of the local etcd */
};

struct config_voter *config_voter_new(struct config_cluster *cluster)
{
    struct config_voter *voter = atl_new0(struct config_voter);
    struct atl_buf url ATL_BUF_AT_EXIT = {0};
    config_etcd_peer_url(cluster->conf.address, &url);
    voter->cluster = cluster;
    voter->url = atl_buf_steal(&url);
    return voter;
}

void config_voter_free(struct config_voter **pointer)
{
    struct config_voter *voter = *pointer;
    *pointer = NULL;
    if (voter == NULL)
        return;
    if (voter->call != NULL)
        atl_etcd_cancel(voter->call);
    free(voter->url);
    free(voter);
}

static void log_delay(const char *what, const char *why)
{
    atl_log(ATL_WARNING, "vote-delayed", "%s: %s; trying again", what, why);
}

/* --- actions --- */

static void on_recorded(const struct config_store_result *result, void *user)
{
    struct config_voter *voter = user;
    voter->is_storing = false;
    if (result->code != ATL_OK)
        log_delay("cannot record this node's etcd as a learner", result->error.text);
}

/* With this record, cluster/join/learners.c promotes the learner or removes it. */
static void store_joining_record(struct config_voter *voter, uint64_t member)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct config_cluster *cluster = voter->cluster;
    char *links[] = {atl_arena_strdup(&arena, cluster->conf.address)};
    auto joining = pb_cluster_joining();
    joining.member = member;
    joining.deadline = atl_clock_wall_seconds() + CONFIG_JOIN_DEADLINE;
    joining.by = atl_arena_strdup(&arena, cluster->node_files.node);
    joining.link = links;
    joining.n_link = 1;
    const char *path = atl_arena_format(&arena, CONFIG_JOINING_FOLDER "%s", cluster->node_files.node);
    const struct config_op op = config_put_message(&arena, path, &joining.base);
    voter->is_storing = true;
    config_store_txn(cluster->config->store, &(const struct config_txn){.ops = &op, .op_count = 1}, NULL,
                     on_recorded, voter);
}

static enum atl_code start_etcd(struct config_voter *voter, const char *members, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_buf yml ATL_BUF_AT_EXIT = {0};
    const struct config_cluster *cluster = voter->cluster;
    const struct config_etcd_local etcd = {.dir =
                                               config_node_files_path(&cluster->node_files, "etcd", &arena),
                                           .node = cluster->node_files.node,
                                           .address = cluster->conf.address,
                                           .cluster = cluster->conf.cluster,
                                           .members = members};
    config_etcd_yml_write(&etcd, &yml);
    ATL_TRY(config_node_files_empty(&cluster->node_files, "etcd/data", err));
    ATL_TRY(config_node_files_write(&cluster->node_files, CONFIG_ETCD_YML, &yml, err));
    return config_daemon_set(&cluster->node_files, "etcd", CONFIG_DAEMON_UP, err);
}

static void on_added(const struct atl_etcd_answer *answer, void *user)
{
    struct config_voter *voter = user;
    struct atl_buf members ATL_BUF_AT_EXIT = {0};
    struct atl_error error = {0};
    voter->call = NULL;
    voter->view.has_member_list = false;
    if (answer->code != ATL_OK) {
        log_delay("cannot add this node's etcd as a learner", answer->error.text);
        return;
    }
    const Etcd__MemberAddResponse *added = (const void *)answer->message;
    config_members_text(added, voter->cluster->node_files.node, &members);
    if (start_etcd(voter, members.data, &error) != ATL_OK) {
        log_delay("cannot start this node's etcd", error.text);
        return;
    }
    atl_log(ATL_NOTICE, "vote", "this node has a vote now; its etcd is catching up");
    store_joining_record(voter, added->member->id);
}

static void add_learner(struct config_voter *voter)
{
    Etcd__MemberAddRequest request = ETCD__MEMBER_ADD_REQUEST__INIT;
    char *urls[] = {voter->url};
    request.peer_urls = urls;
    request.n_peer_urls = 1;
    request.is_learner = true;
    voter->call = atl_etcd_call(voter->cluster->channel, ATL_ETCD_MEMBER_ADD, &request.base, CALL_TIMEOUT,
                                on_added, voter);
}

static void on_removed(const struct atl_etcd_answer *answer, void *user)
{
    struct config_voter *voter = user;
    voter->call = NULL;
    voter->view.has_member_list = false;
    if (answer->code != ATL_OK)
        log_delay("cannot remove an etcd member that never started", answer->error.text);
}

static void remove_stale(struct config_voter *voter)
{
    Etcd__MemberRemoveRequest request = ETCD__MEMBER_REMOVE_REQUEST__INIT;
    request.id = voter->member;
    voter->call = atl_etcd_call(voter->cluster->channel, ATL_ETCD_MEMBER_REMOVE, &request.base, CALL_TIMEOUT,
                                on_removed, voter);
}

static void wipe_etcd(struct config_voter *voter)
{
    const struct config_node_files *node_files = &voter->cluster->node_files;
    struct atl_error error = {0};
    voter->view.has_member_list = false;
    voter->view.unlisted_count = 0;
    atl_log(ATL_WARNING, "vote", "this node's etcd is no longer a member; deleting its data to join again");
    enum atl_code code = config_daemon_set(node_files, "etcd", CONFIG_DAEMON_DOWN, &error);
    if (code == ATL_OK)
        code = config_node_files_empty(node_files, "etcd/data", &error);
    if (code == ATL_OK)
        config_node_files_remove(node_files, CONFIG_ETCD_YML);
    else
        log_delay("cannot stop and reset this node's etcd", error.text);
}

/* --- observations --- */

static void on_listed(const struct atl_etcd_answer *answer, void *user)
{
    struct config_voter *voter = user;
    voter->call = NULL;
    if (answer->code != ATL_OK)
        return; /* the next tick retries */
    const Etcd__MemberListResponse *list = (const void *)answer->message;
    voter->view.has_member_list = true;
    voter->view.is_listed = false;
    for (size_t i = 0; i < list->n_members; i++)
        for (size_t k = 0; k < list->members[i]->n_peer_urls; k++)
            if (strcmp(list->members[i]->peer_urls[k], voter->url) == 0) {
                voter->view.is_listed = true;
                voter->member = list->members[i]->id;
            }
    voter->view.unlisted_count = voter->view.is_listed ? 0 : voter->view.unlisted_count + 1;
}

static void list_members(struct config_voter *voter)
{
    Etcd__MemberListRequest list = ETCD__MEMBER_LIST_REQUEST__INIT;
    voter->call = atl_etcd_call(voter->cluster->channel, ATL_ETCD_MEMBER_LIST, &list.base, CALL_TIMEOUT,
                                on_listed, voter);
}

bool config_node_files_votes(const struct config_node_files *node_files)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    return access(config_node_files_path(node_files, CONFIG_ETCD_YML, &arena), F_OK) == 0;
}

static bool has_vote(const struct config_cluster *cluster)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_corosync *conf = atl_arena_new(&arena, struct config_corosync);
    if (config_cluster_conf(cluster, &arena, conf, NULL) != ATL_OK)
        return false;
    const struct config_corosync_node *self = config_corosync_find(conf, cluster->node_files.node);
    return self != NULL && self->votes > 0;
}

void config_voter_tick(struct config_voter *voter)
{
    atl_ns now = atl_loop_now(voter->cluster->config->loop);
    if (voter->call != NULL || voter->is_storing || voter->cluster->leave_request != NULL ||
        voter->cluster->has_left || strcmp(config_cluster_secrets(voter->cluster), "done") != 0)
        return;
    voter->view.votes = has_vote(voter->cluster);
    voter->view.has_files = config_node_files_votes(&voter->cluster->node_files);
    if (voter->view.has_files && now < voter->check_at)
        return;
    switch (config_voter_next(&voter->view)) {
    case CONFIG_VOTER_NOTHING:
        voter->view.has_member_list = false;
        voter->check_at = now + CHECK_EVERY;
        break;
    case CONFIG_VOTER_LIST:
        list_members(voter);
        break;
    case CONFIG_VOTER_ADD:
        add_learner(voter);
        break;
    case CONFIG_VOTER_REMOVE:
        remove_stale(voter);
        break;
    case CONFIG_VOTER_WIPE:
        wipe_etcd(voter);
        break;
    }
}
