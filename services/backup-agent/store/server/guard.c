/* Ends a session or a download when its account loses the access. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/datastore/v1/server.msg.h"
#include "io/log.h"
#include "io/thread.h"
#include "store/server/server.h"

constexpr int CHECK_PERIOD_MS = 2000;

struct backup_guard {
    const struct backup_access *access;
    const char *ns;
    struct backup_connection own; /* only for the bus, which belongs to one thread */
    int stop_fd;
    pthread_t thread;
};

/* No answer is no refusal: a restart of the agent must not interrupt backups. */
static bool is_revoked(struct backup_guard *guard)
{
    const struct backup_access *access = guard->access;
    ATL_CLEANUP(backup_call_done) struct backup_call call = {0};
    auto input = pb_datastore_readmit_request();
    const ProtobufCMessage *output = NULL;
    input.pid = getpid();
    input.assertion = access->admission->assertion;
    enum atl_code code =
        backup_ask_agent(&guard->own, &atl_rpc_datastore_v1_StoreServer_Readmit, &input.base, &call, &output);
    if (code == ATL_OK ? backup_rights_remain(access->admitted, guard->ns, (const void *)output)
                       : code != ATL_E_UNAUTHENTICATED)
        return false;
    atl_log(ATL_NOTICE, "store-access-revoked", "closing a connection of %s to the store %s: %s",
            access->admission->user, access->admitted->store->store,
            code == ATL_OK ? "the account has lost a privilege, or the store was removed" : call.error.text);
    return true;
}

static void *watch_access(void *user)
{
    struct backup_guard *guard = user;
    struct pollfd stop = {.fd = guard->stop_fd, .events = POLLIN};
    bool has_access = true;
    while (has_access && poll(&stop, 1, CHECK_PERIOD_MS) <= 0)
        has_access = !is_revoked(guard);
    if (!has_access)
        (void)shutdown(guard->access->connection->fd, SHUT_RDWR); /* the client may have left */
    backup_connection_close_bus(&guard->own);
    return NULL;
}

enum atl_code backup_guard_start(const struct backup_access *access, struct backup_call *call,
                                 struct backup_guard **ret_guard)
{
    const struct backup_connection *connection = access->connection;
    ATL_FREE_AT_EXIT struct backup_guard *guard = atl_new0(struct backup_guard);
    *guard = (struct backup_guard){.access = access,
                                   .ns = backup_param_namespace(&call->request, "ns"),
                                   .own = {.node = connection->node, .run_dir = connection->run_dir},
                                   .stop_fd = eventfd(0, EFD_CLOEXEC)};
    int cause = guard->stop_fd >= 0 ? atl_thread_start(&guard->thread, watch_access, guard) : errno;
    if (cause != 0) {
        atl_close_ptr(&guard->stop_fd);
        return atl_fail(&call->error, ATL_E_UNAVAILABLE, NULL, "cannot start a thread: %s", strerror(cause));
    }
    *ret_guard = ATL_STEAL(guard);
    return ATL_OK;
}

void backup_guard_free(struct backup_guard **guard)
{
    ATL_FREE_AT_EXIT struct backup_guard *old = ATL_STEAL(*guard);
    if (old == NULL)
        return;
    (void)eventfd_write(old->stop_fd, 1); /* the counter cannot overflow */
    (void)pthread_join(old->thread, NULL);
    (void)close(old->stop_fd);
}
