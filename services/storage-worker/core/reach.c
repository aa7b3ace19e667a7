/* Decides whether a read of a block device may hang; see reach.h. */
#include "core/reach.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

enum worker_reach worker_reach_of_link(const struct worker_link *link)
{
    static const char *const waiting[] = {"blocked", "created-blocked", "connecting", "resetting"};
    static const char *const failing[] = {"offline", "transport-offline", "dead"};
    /* iSCSI, Fibre Channel, and the devices without hardware, such as loop and nbd */
    static const char *const remote[] = {"/session", "/rport-", "/devices/virtual/", "/devices/rbd/"};
    if (ATL_TEXTS_HAVE(failing, ATL_COUNT(failing), link->state))
        return WORKER_REACH_OFFLINE;

    bool is_remote = link->transport[0] != '\0' && strcmp(link->transport, "pcie") != 0;
    for (size_t i = 0; i < ATL_COUNT(remote); i++)
        is_remote = is_remote || strstr(link->path, remote[i]) != NULL;
    if (!is_remote) /* the reset of a local controller ends soon */
        return WORKER_REACH_LOCAL;
    return ATL_TEXTS_HAVE(waiting, ATL_COUNT(waiting), link->state) ? WORKER_REACH_SILENT
                                                                    : WORKER_REACH_REMOTE;
}

enum worker_reach worker_reach_of_stack(const enum worker_reach *below, size_t count, bool is_multipath)
{
    enum worker_reach best = WORKER_REACH_SILENT;
    enum worker_reach worst = WORKER_REACH_LOCAL;
    for (size_t i = 0; i < count; i++) {
        best = below[i] < best ? below[i] : best;
        worst = below[i] > worst ? below[i] : worst;
    }
    if (!is_multipath)
        return worst;
    return best >= WORKER_REACH_OFFLINE ? WORKER_REACH_SILENT : best;
}
