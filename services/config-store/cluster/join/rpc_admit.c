/*
 * Admits a node or witness: signs its certificate and adds its etcd as a learner. learners.c completes the
 * join.
 */
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/config.msg.h"
#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "cluster/secrets/pki.h"
#include "core/migrations/migrations.h"
#include "identity/identity.h"
#include "pure/base/foreign.h"
#include "pure/base/number.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "pure/formats/stored_format.h"
#include "view/view.h"

constexpr atl_ns CALL_TIMEOUT = 5 * ATL_SECOND;

struct admission {
    struct config_cluster *cluster;
    struct atl_request *request;
    struct atl_arena *arena; /* the request's */
    const char *node;
    const Atoll__Cluster__V1__NewNode *params;
    const char *links[CONFIG_LINKS_MAX];
    const char *csr;
    bool witness;
    uint8_t key[CONFIG_KEY_HASH]; /* hash of the witness's key */
    struct config_token token;    /* name NULL: no token was presented */
    struct config_corosync conf;  /* includes the new node */
    const char *peer_url;
    uint64_t stale; /* member left by an earlier attempt */
    Atoll__Cluster__V1__AddNodeReply reply;
};

static void refuse_admission(struct admission *admission, const struct atl_error *error)
{
    atl_request_fail(admission->request, error, NULL);
}

struct config_op config_put_message(struct atl_arena *arena, const char *path,
                                    const ProtobufCMessage *message)
{
    const ProtobufCBinaryData bytes = atl_pack(message, arena);
    return (struct config_op){.kind = CONFIG_PUT, .path = path, .bytes = bytes.data, .size = bytes.len};
}

/* --- checks --- */

static enum atl_code check_guests(struct admission *admission, struct atl_error *err)
{
    const struct config_tree *tree = config_store_ahead(admission->cluster->config->store);
    char *rest = atl_arena_strdup(admission->arena, admission->params->vmids ?: "");
    for (char *word = strsep(&rest, ",; "); word != NULL; word = strsep(&rest, ",; ")) {
        uint64_t vmid = 0;
        if (word[0] == '\0')
            continue;
        if (!atl_uint_from_text(word, &vmid) || vmid > CONFIG_VMID_MAX)
            return atl_fail(err, ATL_E_INVALID, "vmids", "'%s' is not a guest id", word);
        if (config_tree_guest(tree, (uint32_t)vmid) != NULL)
            return atl_fail(err, ATL_E_EXISTS, "vmids", "guest %u is already in the cluster",
                            (unsigned int)vmid);
    }
    return ATL_OK;
}

/*
 * A node that is in corosync.conf but never published its key may join again. A node with a key is a member.
 */
static enum atl_code add_to_conf(struct admission *admission, struct atl_error *err)
{
    const Atoll__Cluster__V1__NewNode *params = admission->params;
    struct config_corosync *conf = &admission->conf;
    const struct config_corosync_node node = {.name = admission->node,
                                              .id = params->nodeid,
                                              .votes = params->has_votes ? params->votes : UINT32_MAX,
                                              .links = {admission->links[0], admission->links[1]}};
    ATL_TRY(config_cluster_conf(admission->cluster, admission->arena, conf, err));
    const char *key = atl_arena_format(admission->arena, ".state/key/%s", admission->node);
    bool has_key = config_tree_get(config_store_ahead(admission->cluster->config->store), key) != NULL;
    const struct config_corosync_node *existing = config_corosync_find(conf, admission->node);
    if (config_is_associate(admission->cluster, admission->node))
        return atl_fail(err, ATL_E_EXISTS, "node", "'%s' is an associate of the cluster", admission->node);
    if (has_key)
        return atl_fail(err, ATL_E_EXISTS, "node",
                        "a node named '%s' is in the cluster; if it is permanently lost, remove it first",
                        admission->node);
    if (existing != NULL && strcmp(existing->links[0], admission->links[0]) == 0)
        return ATL_OK;
    return config_corosync_add(conf, &node, err);
}

/* The files that the node brings must have the format of the cluster's tree. */
static enum atl_code check_format(const struct admission *admission, struct atl_error *err)
{
    const uint32_t format = config_format_of(config_store_ahead(admission->cluster->config->store));
    if (admission->params->format < ATL_STORED_FORMAT)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "node '%s' runs an earlier release of Atoll than the cluster; install "
                        "release " ATL_STORED_FORMAT_RELEASE " on the node first",
                        admission->node);
    if (admission->params->format > format)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "node '%s' has a newer stored format than the cluster; first install the node's release "
            "of Atoll on all nodes of the cluster, and bring them online",
            admission->node);
    return ATL_OK;
}

static enum atl_code check_node(struct admission *admission, struct atl_error *err)
{
    const Atoll__Cluster__V1__NewNode *params = admission->params;
    bool writable = false;
    (void)config_store_age(admission->cluster->config->store, &writable);
    ATL_TRY(config_links_read(params->link, params->n_link, admission->links, err));
    if (admission->links[0] == NULL)
        admission->links[0] = params->new_node_ip;
    if (admission->links[0] == NULL || !config_address_valid(admission->links[0]))
        return atl_fail(err, ATL_E_INVALID, "link0",
                        "give an address at which the other nodes can reach the node");
    if (!writable)
        return atl_fail_for(err, ATL_REASON_NO_QUORUM, NULL,
                            "the cluster has no quorum: joining is not possible");
    ATL_TRY(check_format(admission, err));
    ATL_TRY(check_guests(admission, err));
    return add_to_conf(admission, err);
}

static enum atl_code check_witness(struct admission *admission, struct atl_error *err)
{
    struct config_corosync *conf = &admission->conf;
    bool writable = false;
    (void)config_store_age(admission->cluster->config->store, &writable);
    if (!writable)
        return atl_fail_for(err, ATL_REASON_NO_QUORUM, NULL,
                            "the cluster has no quorum: joining is not possible");
    ATL_TRY(config_cluster_conf(admission->cluster, admission->arena, conf, err));
    ATL_TRY(config_witness_check_address(conf, admission->links[0], err));
    return config_pki_key_hash(admission->csr, admission->key, err);
}

/* --- the answer --- */

/* Fills in the certificates, which are not secret. A witness gets only this part. */
static enum atl_code fill_certificate(struct admission *admission, struct atl_error *err)
{
    const struct config_node_files *node_files = &admission->cluster->node_files;
    Atoll__Cluster__V1__AddNodeReply *reply = &admission->reply;
    struct atl_buf cert ATL_BUF_AT_EXIT = {0};
    struct atl_buf ca ATL_BUF_AT_EXIT = {0};
    const struct config_pki_subject subject = {.node = admission->node,
                                               .address = admission->links[0],
                                               .cluster =
                                                   admission->witness ? NULL : admission->conf.cluster};
    ATL_TRY(config_pki_sign(node_files, &config_pki_current, admission->csr, &subject, &cert, err));
    ATL_TRY(config_node_files_read(node_files, "etcd/ca.pem", &ca, err));
    reply->certificate = atl_arena_strdup(admission->arena, cert.data);
    reply->ca = atl_arena_strdup(admission->arena, ca.data);
    pb_cluster_add_node_reply_set_generation(reply, config_secrets_generation(node_files));
    if (!admission->witness)
        return ATL_OK;
    reply->address = atl_arena_strdup(admission->arena, admission->links[0]);
    reply->cluster = atl_arena_strdup(admission->arena, admission->conf.cluster);
    reply->n_gateway = config_witness_gateways(admission->cluster->config, &admission->conf, admission->arena,
                                               &reply->gateway);
    return ATL_OK;
}

/* Returns the secret in base64 and wipes the buffer. */
static char *encode_and_wipe(struct atl_buf *secret, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, secret->length * 2 + 8);
    (void)EVP_EncodeBlock((unsigned char *)text, (const unsigned char *)secret->data, (int)secret->length);
    explicit_bzero(secret->data, secret->capacity);
    return text;
}

/* Adds corosync.conf and the shared secrets, which only nodes get. */
static enum atl_code fill_files(struct admission *admission, struct atl_error *err)
{
    const struct config_node_files *node_files = &admission->cluster->node_files;
    Atoll__Cluster__V1__AddNodeReply *reply = &admission->reply;
    struct atl_buf authkey ATL_BUF_AT_EXIT = {0};
    struct atl_buf seal ATL_BUF_AT_EXIT = {0};
    struct atl_buf conf ATL_BUF_AT_EXIT = {0};
    atl_assert(!admission->witness);
    ATL_TRY(config_node_files_read(node_files, "corosync/authkey", &authkey, err));
    if (authkey.length > CONFIG_AUTHKEY_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "corosync's key is too long");
    ATL_TRY(config_node_files_read(node_files, CONFIG_SEAL_FILE, &seal, err));
    config_corosync_write(&admission->conf, &(const struct config_corosync_local){.dir = NULL}, &conf);
    reply->corosync_conf = atl_arena_strdup(admission->arena, conf.data);
    reply->corosync_authkey = encode_and_wipe(&authkey, admission->arena);
    reply->priv_key = encode_and_wipe(&seal, admission->arena);
    return ATL_OK;
}

static void on_recorded(const struct config_store_result *result, void *user)
{
    struct admission *admission = user;
    config_crash_at(&admission->cluster->node_files,
                    admission->witness ? "witness-recorded" : "admit-recorded");
    if (result->code != ATL_OK)
        refuse_admission(admission, &result->error);
    else
        (void)atl_request_reply(admission->request, &admission->reply.base);
}

/* Stores the joining record. learners.c then promotes the learner or removes it. */
static void store_joining_record(struct admission *admission, uint64_t member)
{
    struct config_cluster *cluster = admission->cluster;
    struct atl_arena *arena = admission->arena;
    struct config_op ops[2];
    struct config_txn txn = {.ops = ops};
    auto joining = pb_cluster_joining();
    joining.member = member;
    joining.deadline = atl_clock_wall_seconds() + CONFIG_JOIN_DEADLINE;
    pb_cluster_joining_set_by(&joining, cluster->node_files.node);
    pb_cluster_joining_set_link(&joining, admission->links, admission->links[1] != NULL ? 2 : 1);
    if (admission->witness) {
        pb_cluster_joining_set_witness_key(&joining, admission->key, sizeof admission->key);
    } else {
        joining.has_nodeid = admission->params->has_nodeid;
        joining.nodeid = admission->params->nodeid;
        joining.has_votes = admission->params->has_votes;
        joining.votes = admission->params->votes;
    }
    pb_cluster_joining_set_token(&joining, admission->token.name);
    ops[txn.op_count++] = config_put_message(
        arena, atl_arena_format(arena, CONFIG_JOINING_FOLDER "%s", admission->node), &joining.base);
    Atoll__Cluster__V1__JoinToken *token = /* read again: it may have changed since the check */
        admission->token.name != NULL ? config_token_find(cluster, arena, admission->token.name).record
                                      : NULL;
    if (token != NULL && token->node == NULL) {
        token->node = atl_arena_strdup(arena, admission->node);
        ops[txn.op_count++] = config_put_message(arena, admission->token.path, &token->base);
    }
    config_store_txn(cluster->config->store, &txn, atl_request_id(admission->request), on_recorded,
                     admission);
}

/* --- etcd --- */

static void answer_busy(struct admission *admission, const char *why)
{
    auto reply = pb_cluster_add_node_reply();
    reply.busy = atl_arena_strdup(admission->arena, why);
    (void)atl_request_reply(admission->request, &reply.base);
}

/*
 * etcd derives a member id from the address and the current second. Adding a removed member again in the same
 * second therefore fails with "member not found".
 */
static void answer_failed(struct admission *admission, const struct atl_etcd_answer *answer)
{
    struct atl_error error = {0};
    bool busy = atl_foreign_says(answer->error.text, ATL_ETCD_HAS_LEARNER);
    if (busy || atl_foreign_says(answer->error.text, ATL_ETCD_IS_UNHEALTHY) ||
        atl_foreign_says(answer->error.text, ATL_ETCD_LACKS_MEMBER) || answer->code == ATL_E_UNAVAILABLE ||
        answer->code == ATL_E_DEADLINE) {
        answer_busy(admission, busy ? "another node is joining" : answer->error.text);
        return;
    }
    (void)atl_fail_as(&error, ATL_E_STATE, NULL, answer->error.text, answer->error.coding);
    refuse_admission(admission, &error);
}

void config_members_text(const Etcd__MemberAddResponse *added, const char *node, struct atl_buf *out)
{
    for (size_t i = 0; i < added->n_members; i++) {
        const Etcd__Member *member = added->members[i];
        const char *name = member->id == added->member->id ? node : member->name;
        for (size_t k = 0; k < member->n_peer_urls; k++)
            atl_buf_printf(out, "%s%s=%s", out->length > 0 ? "," : "", name, member->peer_urls[k]);
    }
}

static void on_added(const struct atl_etcd_answer *answer, void *user)
{
    struct admission *admission = user;
    if (answer->code != ATL_OK) {
        answer_failed(admission, answer);
        return;
    }
    config_crash_at(&admission->cluster->node_files,
                    admission->witness ? "witness-learner" : "admit-learner");
    const Etcd__MemberAddResponse *added = (const void *)answer->message;
    struct atl_buf members ATL_BUF_AT_EXIT = {0};
    config_members_text(added, admission->node, &members);
    admission->reply.members = atl_arena_strdup(admission->arena, members.data);
    store_joining_record(admission, added->member->id);
}

static void add_learner(struct admission *admission)
{
    if (!admission->witness && config_corosync_find(&admission->conf, admission->node)->votes ==
                                   0) { /* a node without a vote runs no etcd */
        store_joining_record(admission, 0);
        return;
    }
    Etcd__MemberAddRequest add = ETCD__MEMBER_ADD_REQUEST__INIT;
    char *urls[] = {(char *)(uintptr_t)admission->peer_url}; /* protobuf-c has no const; only packed */
    add.peer_urls = urls;
    add.n_peer_urls = 1;
    add.is_learner = true;
    (void)atl_etcd_call(admission->cluster->channel, ATL_ETCD_MEMBER_ADD, &add.base, CALL_TIMEOUT, on_added,
                        admission);
}

static void on_stale_removed(const struct atl_etcd_answer *answer, void *user)
{
    if (answer->code != ATL_OK)
        answer_failed(user, answer);
    else
        add_learner(user);
}

/* First removes any member that an earlier attempt of this node left in etcd. */
static void on_listed(const struct atl_etcd_answer *answer, void *user)
{
    struct admission *admission = user;
    if (answer->code != ATL_OK) {
        answer_failed(admission, answer);
        return;
    }
    const Etcd__MemberListResponse *list = (const void *)answer->message;
    Etcd__MemberRemoveRequest remove = ETCD__MEMBER_REMOVE_REQUEST__INIT;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcd__Member *member = list->members[i];
        if (strcmp(member->name, admission->node) == 0 ||
            (member->n_peer_urls > 0 && strcmp(member->peer_urls[0], admission->peer_url) == 0))
            remove.id = member->id;
    }
    if (remove.id != 0)
        (void)atl_etcd_call(admission->cluster->channel, ATL_ETCD_MEMBER_REMOVE, &remove.base, CALL_TIMEOUT,
                            on_stale_removed, admission);
    else
        add_learner(admission);
}

/* --- the methods --- */

static void run_admission(struct admission *admission)
{
    struct atl_error error = {0};
    struct atl_buf url ATL_BUF_AT_EXIT = {0};
    struct config_rotation rotation;
    if (config_cluster_membership(admission->cluster) == NULL || admission->csr == NULL) {
        (void)atl_fail(&error, ATL_E_STATE, NULL, "this node is not in a cluster");
        refuse_admission(admission, &error);
        return;
    }
    config_rotation_read(admission->cluster, admission->arena, &rotation);
    if (rotation.phase != CONFIG_ROTATION_DONE) { /* the secrets in the answer would soon be invalid */
        answer_busy(admission, "the secrets of the cluster are being changed");
        return;
    }
    enum atl_code code =
        admission->witness ? check_witness(admission, &error) : check_node(admission, &error);
    if (code == ATL_OK)
        code = fill_certificate(admission, &error);
    if (code == ATL_OK && !admission->witness)
        code = fill_files(admission, &error);
    if (code != ATL_OK) {
        refuse_admission(admission, &error);
        return;
    }
    config_etcd_peer_url(admission->links[0], &url);
    admission->peer_url = atl_arena_strdup(admission->arena, url.data);
    Etcd__MemberListRequest list = ETCD__MEMBER_LIST_REQUEST__INIT;
    (void)atl_etcd_call(admission->cluster->channel, ATL_ETCD_MEMBER_LIST, &list.base, CALL_TIMEOUT,
                        on_listed, admission);
}

static struct admission *new_admission(struct config_service *config, struct atl_request *request,
                                       const char *node, const Atoll__Cluster__V1__NewNode *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct admission *admission = atl_arena_new(arena, struct admission);
    *admission = (struct admission){.cluster = config->cluster,
                                    .request = request,
                                    .arena = arena,
                                    .node = node,
                                    .params = params,
                                    .csr = params != NULL ? params->csr : NULL};
    admission->reply = pb_cluster_add_node_reply();
    return admission;
}

void config_handle_add_node(struct config_service *config, struct atl_request *request,
                            const Atoll__Cluster__V1__AddNodeRequest *params)
{
    run_admission(new_admission(config, request, params->node, params->new_node));
}

void config_handle_admit_node(struct config_service *config, struct atl_request *request,
                              const Atoll__Cluster__V1__AdmitNodeRequest *params)
{
    struct atl_error error = {0};
    struct admission *admission = new_admission(config, request, params->node, params->new_node);
    const struct config_token_claim claim = {.secret = params->secret, .node = params->node};
    if (config_token_check(admission->cluster, admission->arena, &claim, &admission->token, &error) != ATL_OK)
        refuse_admission(admission, &error);
    else
        run_admission(admission);
}

void config_handle_admit_witness(struct config_service *config, struct atl_request *request,
                                 const Atoll__Cluster__V1__AdmitWitnessRequest *params)
{
    struct atl_error error = {0};
    struct admission *admission = new_admission(config, request, CONFIG_WITNESS, NULL);
    const struct config_token_claim claim = {
        .secret = params->secret, .node = CONFIG_WITNESS, .kind = CONFIG_TOKEN_WITNESS};
    admission->witness = true;
    admission->csr = params->csr;
    if (config_token_check(admission->cluster, admission->arena, &claim, &admission->token, &error) !=
        ATL_OK) {
        refuse_admission(admission, &error);
        return;
    }
    admission->links[0] = admission->token.record->witness;
    run_admission(admission);
}
