/* The service Conversions of volume.proto. */
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "storage.h"

/* A qcow2 image on a device needs room for its tables, which only the format of a new chain provides. */
static bool is_receivable(const struct storage_definition *storage, enum storage_format format)
{
    return (storage->formats & 1U << format) != 0 &&
           (format != STORAGE_QCOW2 || storage_access_of(storage) != STORAGE_DEVICES);
}

static void rpc_list_receivable(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Storage__V1__CheckRequest *params)
{
    static const enum storage_format formats[] = {STORAGE_RAW, STORAGE_QCOW2, STORAGE_SUBVOL};
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    if (storage_job_storage(job, params->storage, STORAGE_CONTENTS) != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    auto reply = pb_storage_receivable_formats_new(&job->arena);
    for (size_t i = 0; i < ATL_COUNT(formats); i++)
        if (is_receivable(job->storage, formats[i]))
            pb_storage_receivable_formats_add_format(
                reply, &job->arena, NULL, atl_arena_strdup(&job->arena, storage_format_to_text(formats[i])));
    pb_storage_receivable_formats_set_packs_folders(reply, is_receivable(job->storage, STORAGE_RAW));
    job->output = &reply->base;
    storage_job_end(job);
}

static void measure_folder(struct storage_job *job)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    job->code = job->volume.format == STORAGE_SUBVOL
                    ? job->driver->open(job->storage, &job->volume, &folder, &job->err)
                    : atl_fail(&job->err, ATL_E_INVALID, "volid", "'%s' is not a folder", job->volume.name);
    if (job->code != ATL_OK)
        return;
    auto reply = pb_storage_folder_measure_new(&job->arena);
    pb_storage_folder_measure_set_used_bytes(reply, storage_folder_measure_for_image(folder));
    job->output = &reply->base;
}

static void rpc_measure_folder(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__PathRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job == NULL)
        return;
    job->pool = job->agent->clone_pool;
    storage_job_submit(job, measure_folder);
}

ATL_HANDLERS(storage_v1_Conversions, struct storage_agent, .ListReceivable = rpc_list_receivable,
             .MeasureFolder = rpc_measure_folder);

void storage_serve_conversions(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Conversions, agent);
}
