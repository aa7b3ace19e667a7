/* Finds the function that serves a verb for a type of storage. */
#include <string.h>

#include "drivers/driver.h"

static const struct {
    const char *type;
    const struct worker_verb *verbs;
} drivers[] = {{"nfs", worker_nfs},         {"cifs", worker_cifs},   {"glusterfs", worker_glusterfs},
               {"cephfs", worker_cephfs},   {"lvm", worker_lvm},     {"lvmthin", worker_lvmthin},
               {"rbd", worker_rbd},         {"iscsi", worker_iscsi}, {"iscsidirect", worker_iscsidirect},
               {"zfspool", worker_zfspool}, {"zfs", worker_zfs},     {"btrfs", worker_btrfs},
               {"secrets", worker_secrets}};

worker_verb_fn *worker_find_verb(const struct worker_call *call)
{
    const Atoll__Storage__V1__WorkerRequest *request = call->in;
    if (strcmp(request->type, "plugin") == 0)
        return worker_call_plugin;
    for (size_t i = 0; i < ATL_COUNT(drivers); i++)
        for (const struct worker_verb *verb = drivers[i].verbs; verb->fn != NULL; verb++)
            if (strcmp(drivers[i].type, request->type) == 0 && verb->verb == call->verb)
                return verb->fn;
    return NULL;
}
