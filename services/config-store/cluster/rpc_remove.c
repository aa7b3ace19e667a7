/* Removes a node from the cluster permanently. */
#include <string.h>

#include "cluster/internal.h"
#include "core/tree/removed.h"
#include "ha/paths.h"
#include "pure/base/array.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "tree/request_author.h"

constexpr atl_ns CALL_TIMEOUT = 5 * ATL_SECOND;

constexpr int OPS_FOR_REFERENCES = 20;

struct removal {
    struct config_cluster *cluster;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *node;
    bool is_own_request; /* the node itself requests the removal, so it may be online */
    bool force;          /* its guests stay in the tree */
    struct atl_list notes;
};

/* Returns the ids of the node's first guests, or NULL if it has none. */
static const char *guests_of(const struct removal *removal)
{
    const struct config_tree *tree = config_store_ahead(removal->cluster->config->store);
    struct atl_buf names ATL_BUF_AT_EXIT = {0};
    for (size_t i = 0; i < tree->guest_count; i++) {
        struct config_guest_path guest = config_guest_path(tree->guests[i].file->path);
        if (strcmp(guest.node, removal->node) != 0)
            continue;
        if (names.length > 60) {
            atl_buf_text(&names, " and more");
            break;
        }
        atl_buf_printf(&names, "%s%u", names.length > 0 ? ", " : "", guest.vmid);
    }
    return names.length > 0 ? atl_arena_strdup(removal->arena, names.data) : NULL;
}

static enum atl_code check_guests(const struct removal *removal, struct atl_error *err)
{
    const char *guests = guests_of(removal);
    if (guests != NULL)
        return atl_fail(err, ATL_E_STATE, "node", "'%s' has guests: %s; move or delete them first%s",
                        removal->node, guests,
                        removal->is_own_request ? "" : ", or add --force 1 if the node is dead");
    return ATL_OK;
}

static enum atl_code check_removal(const struct removal *removal, struct config_corosync *conf,
                                   struct atl_error *err)
{
    const struct atl_membership *now = config_cluster_membership(removal->cluster);
    ATL_TRY(config_cluster_conf(removal->cluster, removal->arena, conf, err));
    if (strcmp(removal->node, removal->cluster->node_files.node) == 0)
        return atl_fail(err, ATL_E_STATE, "node",
                        "a node cannot remove itself: switch it off, then remove it on another node");
    const struct atl_member *member = atl_members_find(now, removal->node);
    if (member != NULL && member->online && !removal->is_own_request)
        return atl_fail(err, ATL_E_STATE, "node", "'%s' is online; switch it off permanently first",
                        removal->node);
    if (!removal->force)
        ATL_TRY(check_guests(removal, err));
    return config_corosync_remove(conf, removal->node, err);
}

static void on_stored(const struct config_store_result *result, void *user)
{
    struct removal *removal = user;
    config_crash_at(&removal->cluster->node_files, "remove-stored");
    if (result->code != ATL_OK) {
        atl_request_fail(removal->request, &result->error, NULL);
        return;
    }
    const char *guests = guests_of(removal);
    if (guests != NULL)
        atl_request_warn(
            removal->request,
            "these guests have no node now: %s; 'atoll cluster check' shows how to move or delete them",
            guests);
    for (size_t i = 0; i < removal->notes.count; i++)
        atl_request_warn(removal->request, "%s", removal->notes.items[i]);
    config_reply_nothing(removal->request);
}

static bool belongs_to_node(const struct removal *removal, const char *path)
{
    static const char *const folders[] = {".state/key/", ".state/directory/", CONFIG_JOINING_FOLDER,
                                          CONFIG_ROTATED_FOLDER};
    if (atl_text_begins(path, CONFIG_JOIN_FOLDER))
        return true; /* the node may know these join tokens */
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        if (strncmp(path, folders[i], strlen(folders[i])) == 0)
            return strcmp(path + strlen(folders[i]), removal->node) == 0;
    size_t length = strlen(removal->node);
    if (config_guest_path(path).type != CONFIG_NO_GUEST)
        return false; /* kept with force, so that they can still be moved to another node */
    return atl_text_begins(path, "nodes/") && strncmp(path + 6, removal->node, length) == 0 &&
           path[6 + length] == '/';
}

/* A machine that joins under the same name must not get the permissions, devices and duties of this one. */
static enum atl_code forget_node(struct removal *removal, struct config_op *ops, size_t *op_count,
                                 struct atl_error *err)
{
    struct atl_arena *arena = removal->arena;
    struct config_removal references = {.tree = config_store_ahead(removal->cluster->config->store),
                                        .arena = arena,
                                        .ops = ops,
                                        .op_count = *op_count};
    ATL_PUSH(arena, &references.gone,
             (struct atl_object){ATL_OBJECT_NODE, removal->node,
                                 atl_arena_format(arena, "/nodes/%s", removal->node),
                                 atl_arena_format(arena, ATL_HA_PRIVATE "%s.pw", removal->node)});
    ATL_TRY(config_removal_complete(&references, err));
    *op_count = references.op_count;
    removal->notes = references.notes;
    return ATL_OK;
}

/*
 * Deletes the node's files and its entry in corosync.conf, which also invalidates its key. The node knows the
 * shared secrets, so the same transaction starts a rotation.
 */
static void remove_from_tree(struct removal *removal)
{
    const struct config_tree *tree = config_store_ahead(removal->cluster->config->store);
    struct config_corosync conf;
    struct atl_error error = {0};
    if (check_removal(removal, &conf, &error) != ATL_OK) {
        atl_request_fail(removal->request, &error, NULL);
        return;
    }
    struct config_op *ops = atl_arena_array(removal->arena, struct config_op, CONFIG_TXN_OPS_MAX);
    struct config_compare compare = config_cluster_unchanged(removal->cluster, CONFIG_COROSYNC_CONF);
    struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = ops};
    ops[txn.op_count++] = config_cluster_conf_op(&conf, removal->arena);
    ops[txn.op_count++] = config_rotation_begin_op(removal->cluster, removal->arena);
    for (size_t i = 0; i < tree->count && txn.op_count < CONFIG_TXN_OPS_MAX - OPS_FOR_REFERENCES; i++)
        if (belongs_to_node(removal, tree->files[i]->path))
            ops[txn.op_count++] = (struct config_op){
                .kind = CONFIG_DELETE, .path = atl_arena_strdup(removal->arena, tree->files[i]->path)};
    if (forget_node(removal, ops, &txn.op_count, &error) != ATL_OK) {
        atl_request_fail(removal->request, &error, NULL);
        return;
    }
    txn = config_txn_of_request(&txn, removal->request);
    config_store_txn(removal->cluster->config->store, &txn, atl_request_id(removal->request), on_stored,
                     removal);
}

static void fail_removal(struct removal *removal, const struct atl_etcd_answer *answer)
{
    /* A leaving node would read ATL_E_UNAVAILABLE as an unknown outcome, so answer ATL_E_STATE instead. */
    config_refuse(removal->request, answer->code == ATL_E_UNAVAILABLE ? ATL_E_STATE : answer->code, NULL,
                  "etcd: %s - try again", answer->error.text);
}

static void on_removed(const struct atl_etcd_answer *answer, void *user)
{
    config_crash_at(&((const struct removal *)user)->cluster->node_files, "remove-member");
    if (answer->code != ATL_OK && !atl_foreign_says(answer->error.text, ATL_ETCD_LACKS_MEMBER))
        fail_removal(user, answer);
    else
        remove_from_tree(user);
}

static void on_listed(const struct atl_etcd_answer *answer, void *user)
{
    struct removal *removal = user;
    if (answer->code != ATL_OK) {
        fail_removal(removal, answer);
        return;
    }
    const Etcd__MemberListResponse *list = (const void *)answer->message;
    Etcd__MemberRemoveRequest remove = ETCD__MEMBER_REMOVE_REQUEST__INIT;
    for (size_t i = 0; i < list->n_members; i++)
        if (strcmp(list->members[i]->name, removal->node) == 0)
            remove.id = list->members[i]->id;
    if (remove.id == 0) /* an interrupted attempt has already removed the member */
        remove_from_tree(removal);
    else
        (void)atl_etcd_call(removal->cluster->channel, ATL_ETCD_MEMBER_REMOVE, &remove.base, CALL_TIMEOUT,
                            on_removed, removal);
}

static void start_removal(const struct removal *params)
{
    struct removal *removal = atl_arena_new(params->arena, struct removal);
    struct config_corosync conf;
    struct atl_error error = {0};
    *removal = *params;
    if (check_removal(removal, &conf, &error) != ATL_OK) {
        atl_request_fail(removal->request, &error, NULL);
        return;
    }
    Etcd__MemberListRequest list = ETCD__MEMBER_LIST_REQUEST__INIT;
    (void)atl_etcd_call(removal->cluster->channel, ATL_ETCD_MEMBER_LIST, &list.base, CALL_TIMEOUT, on_listed,
                        removal);
}

void config_handle_remove_node(struct config_service *config, struct atl_request *request,
                               const Atoll__Cluster__V1__RemoveNodeRequest *params)
{
    start_removal(&(const struct removal){.cluster = config->cluster,
                                          .request = request,
                                          .arena = atl_request_arena(request),
                                          .node = params->node,
                                          .force = params->has_force && params->force});
}

enum atl_code config_handle_take_out(struct config_service *config, struct atl_request *request,
                                     const Atoll__Cluster__V1__TakeOutRequest *, struct atl_error *err)
{
    const char *node = atl_request_principal(request)->node;
    if (node == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "only other nodes of the cluster may call this method");
    start_removal(&(const struct removal){.cluster = config->cluster,
                                          .request = request,
                                          .arena = atl_request_arena(request),
                                          .node = node,
                                          .is_own_request = true});
    return ATL_OK;
}
