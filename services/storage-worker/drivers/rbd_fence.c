/*
 * The type rbd: blocklists the clients of a fenced node. Ceph knows clients only by their addresses, so each
 * node writes its address into an attribute of the image's header before it uses the image.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/rbd.h"
#include "drivers/ceph.h"
#include "pure/base/text.h"

#define ATTRIBUTE_PREFIX "atoll.node."
constexpr int CLIENTS_MAX = 64;
constexpr int NODES_MAX = 256;
constexpr int ID_BYTES_MAX = 128;

struct survey {
    const char *header; /* NULL: the image has the old format */
    const char *clients[2 * CLIENTS_MAX];
    size_t client_count;
    struct worker_ceph_node nodes[NODES_MAX];
    size_t node_count;
};

static int read_watchers(struct atl_arena *arena, rbd_image_t image, struct survey *survey)
{
    rbd_image_watcher_t watchers[CLIENTS_MAX];
    size_t count = CLIENTS_MAX;
    const int result = RBD(watchers_list)(image, watchers, &count);
    if (result < 0)
        return result;
    for (size_t i = 0; i < count; i++)
        survey->clients[survey->client_count++] = atl_arena_strdup(arena, watchers[i].addr);
    RBD(watchers_list_cleanup)(watchers, count);
    return 0;
}

/* A watch expires when its client is silent, but a lock stays. */
static int read_lockers(struct atl_arena *arena, rbd_image_t image, struct survey *survey)
{
    enum { TAG, NAMES, COOKIES, ADDRESSES, LISTS, LIST_BYTES = 8192 };
    char *lists[LISTS];
    size_t sizes[LISTS];
    int is_exclusive = 0;
    for (size_t i = 0; i < LISTS; i++) {
        sizes[i] = LIST_BYTES;
        lists[i] = atl_arena_alloc(arena, LIST_BYTES);
    }
    const ssize_t count =
        RBD(list_lockers)(image, &is_exclusive, lists[TAG], &sizes[TAG], lists[NAMES], &sizes[NAMES],
                          lists[COOKIES], &sizes[COOKIES], lists[ADDRESSES], &sizes[ADDRESSES]);
    const char *address = lists[ADDRESSES];
    for (ssize_t i = 0; i < count && i < CLIENTS_MAX; i++, address += strlen(address) + 1)
        survey->clients[survey->client_count++] = address;
    return count < 0 ? (int)count : 0;
}

static int read_nodes(struct atl_arena *arena, const struct worker_ceph *ceph, struct survey *survey)
{
    rados_xattrs_iter_t attributes = NULL;
    const char *name = NULL;
    const char *value = NULL;
    size_t size = 0;
    const int result = RADOS(getxattrs)(ceph->io, survey->header, &attributes);
    if (result < 0)
        return result;
    while (survey->node_count < NODES_MAX && RADOS(getxattrs_next)(attributes, &name, &value, &size) == 0 &&
           name != NULL)
        if (size > 0 && atl_text_begins(name, ATTRIBUTE_PREFIX))
            survey->nodes[survey->node_count++] =
                (struct worker_ceph_node){.name = atl_arena_strdup(arena, name + strlen(ATTRIBUTE_PREFIX)),
                                          .host = atl_arena_strndup(arena, value, size)};
    RADOS(getxattrs_end)(attributes);
    return 0;
}

static int survey_image(const struct worker_call *call, const struct worker_ceph *ceph, struct survey *survey)
{
    rbd_image_t image = NULL;
    char id[ID_BYTES_MAX] = "";
    int result = RBD(open_read_only)(ceph->io, call->in->volume, &image, NULL);
    if (result < 0)
        return result;
    if (RBD(get_id)(image, id, sizeof id) == 0) {
        survey->header = atl_arena_format(call->arena, "rbd_header.%s", id);
        result = read_watchers(call->arena, image, survey);
        result = result == 0 ? read_lockers(call->arena, image, survey) : result;
    }
    (void)RBD(close)(image);
    return result == 0 && survey->header != NULL ? read_nodes(call->arena, ceph, survey) : result;
}

static int record_own_host(const struct worker_call *call, const struct worker_ceph *ceph,
                           struct survey *survey)
{
    char *addresses = NULL;
    const int result = RADOS(getaddrs)(ceph->cluster, &addresses);
    if (result < 0)
        return result;
    const char *host = worker_ceph_host(addresses, call->arena);
    free(addresses);
    size_t at = 0;
    while (at < survey->node_count && strcmp(survey->nodes[at].name, call->node) != 0)
        at++;
    if (at < survey->node_count && strcmp(survey->nodes[at].host, host) == 0)
        return 0;
    if (at == NODES_MAX)
        return -E2BIG;
    survey->nodes[at] = (struct worker_ceph_node){.name = call->node, .host = host};
    survey->node_count += at == survey->node_count;
    return RADOS(setxattr)(ceph->io, survey->header,
                           atl_arena_format(call->arena, ATTRIBUTE_PREFIX "%s", call->node), host,
                           strlen(host));
}

static bool is_client_of(const struct worker_call *call, const struct survey *survey, size_t client,
                         const char *node)
{
    const char *owner = worker_ceph_find_node(survey->nodes, survey->node_count,
                                              worker_ceph_host(survey->clients[client], call->arena));
    return owner != NULL && strcmp(owner, node) == 0 &&
           (call->node == NULL || strcmp(owner, call->node) != 0);
}

enum atl_code worker_rbd_register(struct worker_call *call, const struct worker_ceph *ceph,
                                  struct atl_error *err)
{
    if (call->node == NULL || call->in->read_only)
        return ATL_OK;
    struct survey *survey = atl_arena_new(call->arena, struct survey);
    int result = survey_image(call, ceph, survey);
    if (result == 0 && survey->header != NULL)
        result = record_own_host(call, ceph, survey);
    size_t capacity = 0;
    for (size_t i = 0; result == 0 && i < survey->node_count; i++) {
        size_t client = 0;
        while (client < survey->client_count && !is_client_of(call, survey, client, survey->nodes[i].name))
            client++;
        if (client == survey->client_count)
            continue;
        auto finding = pb_storage_worker_finding_new(call->arena);
        pb_storage_worker_finding_set_name(finding, survey->nodes[i].name);
        pb_storage_worker_reply_add_findings(call->out, call->arena, &capacity, finding);
    }
    return worker_rbd_check(call, result, "register this node as a client of", err);
}

/* An address includes a number of the client's own, so the node can use Ceph again after its reboot. */
enum atl_code worker_rbd_fence(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    struct survey *survey = atl_arena_new(call->arena, struct survey);
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    ATL_TRY(worker_rbd_check(call, survey_image(call, &ceph, survey), "list the clients of", err));
    for (size_t i = 0; i < survey->client_count; i++) {
        if (!is_client_of(call, survey, i, call->in->to))
            continue;
        worker_expect(30 * ATL_SECOND);
        const int result =
            RADOS(blocklist_add)(ceph.cluster, atl_arena_strdup(call->arena, survey->clients[i]), 0);
        if (result == -EACCES || result == -EPERM)
            return atl_fail(
                err, ATL_E_IO, NULL,
                "client.%s may not blocklist the fenced node '%s'; give it the capability mon 'profile rbd'",
                ceph.user, call->in->to);
        ATL_TRY(worker_rbd_check(call, result, "blocklist the old client of", err));
    }
    return ATL_OK;
}
