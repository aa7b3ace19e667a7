/* Reads and checks the requests of storage-worker. */
#include "core/request.h"

#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "atoll/storage/v1/worker.atl.h"
#include "atoll/storage/v1/worker.msg.h"
#include "pure/codec/codec.h"
#include "pure/storage/ceph.h"
#include "pure/storage/worker_error.h"

constexpr int NAME_BYTES_MAX = 200;
constexpr int VOLUME = 1;
constexpr int SNAPSHOT = 2;
constexpr int TO = 4;
constexpr int SIZE = 8;
constexpr int CHANGES = 16;
constexpr int PIPE = 32;

/* The fields that each verb needs, and what it does. */
static const unsigned int verb_needs[ATL_VERBS] = {
    [ATL_VERB_STATUS] = 0,
    [ATL_VERB_SCAN] = 0,
    [ATL_VERB_LIST] = 0,
    [ATL_VERB_IDENTIFY] = 0,
    [ATL_VERB_INSPECT] = VOLUME,
    [ATL_VERB_CREATE] = VOLUME | SIZE | CHANGES,
    [ATL_VERB_REMOVE] = VOLUME | CHANGES,
    [ATL_VERB_RESIZE] = VOLUME | SIZE | CHANGES,
    [ATL_VERB_LIMIT] = VOLUME | SIZE | CHANGES,
    [ATL_VERB_RENAME] = VOLUME | TO | CHANGES,
    [ATL_VERB_ACTIVATE] = VOLUME | CHANGES,
    [ATL_VERB_DEACTIVATE] = VOLUME | CHANGES,
    [ATL_VERB_SNAPSHOT] = VOLUME | SNAPSHOT | CHANGES,
    [ATL_VERB_ROLLBACK] = VOLUME | SNAPSHOT | CHANGES,
    [ATL_VERB_DELETE_SNAPSHOT] = VOLUME | SNAPSHOT | CHANGES,
    [ATL_VERB_FENCE] = VOLUME | TO,
    [ATL_VERB_WIPE] = VOLUME | CHANGES,
    [ATL_VERB_UNPROTECT] = VOLUME | CHANGES,
    [ATL_VERB_PROTECT] = VOLUME | CHANGES,
    [ATL_VERB_CLONE] = VOLUME | TO,
    [ATL_VERB_SEND] = VOLUME | SNAPSHOT | PIPE,
    [ATL_VERB_RECEIVE] = VOLUME | SNAPSHOT | PIPE | CHANGES,
    [ATL_VERB_EXPORT] = VOLUME | SNAPSHOT | PIPE,
    [ATL_VERB_IMPORT] = VOLUME | PIPE | CHANGES,
    [ATL_VERB_PUBLISH] = VOLUME | CHANGES,
};

bool worker_verb_changes(enum atl_worker_verb verb)
{
    return (verb_needs[verb] & CHANGES) != 0;
}

bool worker_verb_has_pipe(enum atl_worker_verb verb)
{
    return (verb_needs[verb] & PIPE) != 0;
}

bool worker_name_ok(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:+-";
    const size_t length = strlen(name);
    return length > 0 && length <= NAME_BYTES_MAX && strspn(name, allowed) == length && name[0] != '.' &&
           name[0] != '-';
}

static enum atl_code check_names(const Atoll__Storage__V1__WorkerRequest *request, unsigned int needs,
                                 struct atl_error *err)
{
    const Atoll__Storage__V1__Config *settings = request->settings;
    const struct {
        const char *field, *value;
        bool is_needed;
    } names[] = {{"storage", request->storage, true},
                 {"type", request->type, true},
                 {"volume", request->volume, (needs & VOLUME) != 0},
                 {"snapshot", request->snapshot, (needs & SNAPSHOT) != 0},
                 {"to", request->to, (needs & TO) != 0},
                 {"since", request->since, false},
                 {"template_key", request->template_key, false},
                 {"lio_tpg", settings->lio_tpg, false},
                 {"blocksize", settings->blocksize, false},
                 {"program", settings->program, false},
                 {"vgname", settings->vgname, false},
                 {"thinpool", settings->thinpool, false}};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (names[i].value != NULL ? !worker_name_ok(names[i].value) : names[i].is_needed)
            return atl_fail(err, ATL_E_INVALID, names[i].field,
                            "%s: give a name of letters, digits and _.:+-", names[i].field);
    return ATL_OK;
}

/* Keeps only the job, because nothing checks the other fields. `storage` names the job's files in the worker.
 */
static Atoll__Storage__V1__WorkerRequest *keep_only_job(const Atoll__Storage__V1__WorkerRequest *request,
                                                        struct atl_arena *arena)
{
    auto job = pb_storage_worker_request_new(arena);
    job->ceph = request->ceph;
    job->disks = request->disks;
    job->settings = pb_storage_config_new(arena);
    pb_storage_worker_request_set_storage(job, job->ceph != NULL ? "_ceph" : "_disks");
    return job;
}

bool worker_request_is_ceph_command(const Atoll__Storage__V1__WorkerRequest *request)
{
    return request->ceph != NULL && atl_ceph_action_from_text(request->ceph->action) == ATL_CEPH_COMMANDS;
}

enum atl_code worker_request_read(const char *text, size_t length, struct atl_arena *arena,
                                  Atoll__Storage__V1__WorkerRequest **ret_request, struct atl_error *err)
{
    ProtobufCMessage *message = NULL;
    if (atl_json_decode(&atl_msg_storage_v1_WorkerRequest, text, length, arena, &message, err) != ATL_OK)
        return ATL_E_INVALID;
    Atoll__Storage__V1__WorkerRequest *request = (void *)message;
    if (request->version == ATL_WORKER_VERSION && (request->ceph != NULL || request->disks != NULL)) {
        *ret_request = keep_only_job(request, arena);
        return ATL_OK;
    }

    const enum atl_worker_verb verb = atl_worker_verb_from_text(request->verb);
    if (request->version != ATL_WORKER_VERSION || verb == ATL_VERB_NONE)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "storage-worker does not know this verb or version");
    if (((verb_needs[verb] & SIZE) != 0 && request->size_bytes == 0 && !request->folder) ||
        request->size_bytes > INT64_MAX / 2)
        return atl_fail(err, ATL_E_INVALID, "size_bytes", "the request has no valid size");
    if (request->settings == NULL)
        request->settings = pb_storage_config_new(arena);
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    if (atl_validate(&atl_msg_storage_v1_Config, &request->settings->base, errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, NULL, errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    *ret_request = request;
    return check_names(request, verb_needs[verb], err);
}
