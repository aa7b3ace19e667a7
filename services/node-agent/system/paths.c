/* Tells which folders of the node a Compose file cannot mount. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/compose/v1/compose.msg.h"
#include "program/host.h"

static enum atl_code find_missing(struct atl_oneshot *call, const Atoll__Compose__V1__FindMissingRequest *in,
                                  struct atl_error *err)
{
    auto reply = pb_compose_missing_paths_new(call->arena);
    for (size_t i = 0; i < in->n_path; i++) {
        struct stat info;
        if (stat(in->path[i], &info) == 0)
            continue;
        if (errno != ENOENT && errno != ENOTDIR)
            return atl_fail(err, ATL_E_IO, "path", "cannot look for '%s': %s", in->path[i], strerror(errno));
        pb_compose_missing_paths_add_missing(reply, call->arena, NULL, in->path[i]);
    }
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(compose_v1_Folders_FindMissing) = {.answer = find_missing};
