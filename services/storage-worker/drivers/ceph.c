/* The connection to a Ceph cluster. */
#include "drivers/ceph.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/keyring.h"
#include "io/fs.h"
#include "io/loop.h"
#include "pure/base/text.h"

#define OWN_CONF "/etc/ceph/ceph.conf"
/* Only a new connection notices a revoked key or a changed ceph.conf. */
constexpr atl_ns CONNECTION_LIFE = ATL_MINUTE;
constexpr int KEYRING_MAX_BYTES = 64 << 10;

static struct {
    char *login; /* user, monitors and key */
    rados_t cluster;
    rados_ioctx_t io; /* of the last request */
    atl_ns reusable_until;
} kept;

static const char *list_monitors(const struct worker_call *call)
{
    char *rest = atl_arena_strdup(call->arena, call->settings->monhost);
    const char *list = NULL;
    while (rest != NULL) {
        const char *host = strsep(&rest, ",; ");
        if (host[0] != '\0')
            list = list != NULL ? atl_arena_format(call->arena, "%s,%s", list, host) : host;
    }
    return list;
}

/* The key of the node's own cluster never goes to another one. */
static const char *find_own_key(const struct worker_call *call, const char *user)
{
    ATL_BUF_AT_EXIT struct atl_buf keyring = {0};
    const char *path = atl_arena_format(call->arena, "/etc/ceph/ceph.client.%s.keyring", user);
    if (call->settings->monhost != NULL ||
        atl_fs_read(path, KEYRING_MAX_BYTES, NULL, &keyring, NULL) != ATL_OK)
        return NULL;
    return worker_keyring_find(keyring.data, user, call->arena);
}

enum atl_code worker_ceph_describe(struct worker_call *call, struct worker_ceph *ret_ceph,
                                   struct atl_error *err)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    const char *user = settings->username ?: "admin";
    if (atl_text_begins(user, "client."))
        user += 7;
    if (user[0] == '\0' || user[strcspn(user, "/,= \t\r\n")] != '\0')
        return atl_fail(err, ATL_E_INVALID, "username", "'%s' is not the name of a Ceph user", user);
    *ret_ceph = (struct worker_ceph){.user = user,
                                     .monitors = settings->monhost != NULL ? list_monitors(call) : NULL,
                                     .conf = settings->monhost != NULL ? "/dev/null" : OWN_CONF,
                                     .pool = settings->pool ?: "rbd"};
    if (ret_ceph->monitors == NULL && access(OWN_CONF, R_OK) != 0)
        return atl_fail(err, ATL_E_INVALID, "monhost", "give monhost; this node has no " OWN_CONF);
    ret_ceph->key = call->credential != NULL ? worker_keyring_find(call->credential, user, call->arena)
                                             : find_own_key(call, user);
    if (call->credential != NULL && ret_ceph->key == NULL)
        return atl_fail(err, ATL_E_INVALID, "keyring", "the keyring has no key for client.%s", user);
    return ATL_OK;
}

static int configure(const struct worker_ceph *ceph)
{
    const char *const options[][2] = {{"mon_host", ceph->monitors},
                                      {"key", ceph->key},
                                      {"keyring", ceph->monitors != NULL ? "/dev/null" : NULL},
                                      {"client_mount_timeout", "6"},
                                      {"rados_mon_op_timeout", "8"},
                                      {"rados_osd_op_timeout", "30"},
                                      {"rbd_cache", "false"},
                                      {"admin_socket", ""},
                                      {"log_file", ""},
                                      {"log_to_stderr", "false"},
                                      {"err_to_stderr", "false"}};
    int result = ceph->monitors == NULL ? RADOS(conf_read_file)(ceph->cluster, ceph->conf) : 0;
    for (size_t i = 0; result == 0 && i < ATL_COUNT(options); i++)
        if (options[i][1] != NULL)
            result = RADOS(conf_set)(ceph->cluster, options[i][0], options[i][1]);
    return result;
}

enum atl_code worker_ceph_fail(const struct worker_ceph *ceph, int result, struct atl_error *err)
{
    if (result == -ETIMEDOUT)
        return atl_fail(err, ATL_E_IO, "monhost",
                        "no Ceph monitor answers client.%s; check monhost, and also username and keyring",
                        ceph->user);
    if (result == -EACCES || result == -EPERM || result == -EOPNOTSUPP || result == -ENOENT)
        return atl_fail(err, ATL_E_IO, "keyring", "Ceph refuses client.%s; check username and keyring",
                        ceph->user);
    return atl_fail(err, ATL_E_IO, NULL, "cannot connect to Ceph: %s", strerror(-result));
}

static void disconnect(void)
{
    if (kept.cluster != NULL)
        RADOS(shutdown)(ATL_STEAL(kept.cluster));
    free(ATL_STEAL(kept.login));
}

enum atl_code worker_ceph_log_in(struct worker_ceph *ceph, struct atl_error *err)
{
    worker_expect(30 * ATL_SECOND);
    ATL_FREE_AT_EXIT char *login =
        atl_format("%s\n%s\n%s", ceph->user, ceph->monitors ?: "", ceph->key ?: "");
    if (kept.io != NULL)
        RADOS(ioctx_destroy)(ATL_STEAL(kept.io));
    ceph->cluster = kept.cluster;
    if (kept.login != NULL && strcmp(kept.login, login) == 0)
        return ATL_OK;
    disconnect();
    if (dlopen(WORKER_LIBRBD, RTLD_LAZY) == NULL)
        return atl_fail(err, ATL_E_IO, NULL,
                        "this node lacks librbd; install the Debian package qemu-block-extra");
    int result = RADOS(create)(&ceph->cluster, ceph->user);
    if (result == 0)
        result = configure(ceph);
    if (result == 0)
        result = RADOS(connect)(ceph->cluster);
    if (result != 0)
        return worker_ceph_fail(ceph, result, err);
    kept.cluster = ceph->cluster;
    kept.login = ATL_STEAL(login);
    kept.reusable_until = atl_clock_monotonic() + CONNECTION_LIFE;
    return ATL_OK;
}

enum atl_code worker_ceph_connect(struct worker_call *call, struct worker_ceph *ret_ceph,
                                  struct atl_error *err)
{
    ATL_TRY(worker_ceph_describe(call, ret_ceph, err));
    ATL_TRY(worker_ceph_log_in(ret_ceph, err));
    const int result = RADOS(ioctx_create)(ret_ceph->cluster, ret_ceph->pool, &ret_ceph->io);
    if (result != 0)
        return atl_fail(err, ATL_E_IO, "pool", "cannot open the Ceph pool '%s': %s", ret_ceph->pool,
                        result == -ENOENT ? "it does not exist" : strerror(-result));
    kept.io = ret_ceph->io;
    RADOS(set_pool_full_try)(ret_ceph->io); /* on a full pool, a removal works and a creation fails at once */
    RADOS(ioctx_set_namespace)(ret_ceph->io, call->settings->namespace_);
    return ATL_OK;
}

enum atl_code worker_ceph_identify(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    char fsid[64] = "";
    ATL_TRY(worker_ceph_describe(call, &ceph, err));
    ATL_TRY(worker_ceph_log_in(&ceph, err));
    const int result = RADOS(cluster_fsid)(ceph.cluster, fsid, sizeof fsid);
    if (result < 0)
        return worker_ceph_fail(&ceph, result, err);
    auto finding = pb_storage_worker_finding_new(call->arena);
    pb_storage_worker_finding_copy_name(finding, call->arena, fsid);
    pb_storage_worker_reply_add_findings(call->out, call->arena, NULL, finding);
    return ATL_OK;
}

bool worker_ceph_is_reusable(void)
{
    return kept.cluster != NULL && atl_clock_monotonic() < kept.reusable_until;
}

void worker_ceph_retire(void)
{
    kept.reusable_until = 0;
}

enum atl_code worker_rbd_check(const struct worker_call *call, int result, const char *what,
                               struct atl_error *err)
{
    const char *volume = call->in->volume;
    if (result >= 0)
        return ATL_OK;
    if (result == -ENOENT && call->in->snapshot != NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' has no snapshot '%s'", volume, call->in->snapshot);
    if (result == -ENOENT)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' does not exist", volume);
    if (result == -EBUSY)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "cannot %s '%s': a client or a linked clone uses it", what,
                        volume);
    if (result == -ETIMEDOUT)
        return atl_fail(err, ATL_E_IO, NULL,
                        "cannot %s '%s': Ceph does not answer; check its monitors and OSDs", what, volume);
    if (result == -ENOSPC || result == -EDQUOT)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot %s '%s': the Ceph pool is full", what, volume);
    return atl_fail(err, result == -EEXIST ? ATL_E_EXISTS : ATL_E_IO, NULL, "cannot %s '%s': %s", what,
                    volume, strerror(-result));
}
