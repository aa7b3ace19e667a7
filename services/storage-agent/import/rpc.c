/* The services Imports and ImportSources; see import.proto. */
#include <string.h>

#include "atoll/start/v1/check.msg.h"
#include "atoll/storage/v1/import.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "drivers/esxi_client.h"
#include "import/format/machine.h"
#include "import/import.h"
#include "pure/base/text.h"

static struct storage_foreign *new_foreign(struct storage_job *job, const char *volid)
{
    struct storage_foreign *foreign = atl_arena_new(&job->arena, struct storage_foreign);
    foreign->arena = &job->arena;
    foreign->volid = volid;
    job->extra = foreign;
    job->pool = job->agent->fetch_pool;
    return foreign;
}

/* --- the metadata --- */

static void blame_volume(struct storage_job *job)
{
    if (job->code == ATL_E_INVALID && job->err.field[0] == '\0')
        (void)atl_copy(job->err.field, sizeof job->err.field, "volume");
}

static void read_metadata(struct storage_job *job)
{
    Atoll__Storage__V1__ImportMetadata *metadata = NULL;
    job->code = storage_foreign_describe(job->extra, &metadata, &job->err);
    blame_volume(job);
    if (job->code == ATL_OK)
        job->output = &metadata->base;
}

static void add_start_warning(struct storage_job *job, const char *type, const char *text)
{
    pb_storage_import_metadata_add_warnings((Atoll__Storage__V1__ImportMetadata *)job->output, &job->arena,
                                            NULL, atl_machine_warning(type, text, NULL, &job->arena));
}

static void on_start_checked(const struct atl_reply *reply, void *user)
{
    struct storage_job *job = user;
    const Atoll__Start__V1__CheckReply *check = (const void *)reply->output;
    if (reply->code != ATL_OK)
        atl_request_warn(job->request, "the start of the new VM was not checked: %s", reply->error.text);
    for (size_t i = 0; reply->code == ATL_OK && i < check->n_finding; i++)
        add_start_warning(job, check->finding[i]->is_fault ? "start-fails" : "start-warns",
                          check->finding[i]->text);
    storage_job_end(job);
}

/* Adds what the checks of a start say about a VM with these settings. */
static void check_start(struct storage_job *job)
{
    const Atoll__Storage__V1__ImportMetadata *metadata = (const void *)job->output;
    if (job->code != ATL_OK) {
        storage_job_end(job);
        return;
    }
    auto request = pb_start_check_request();
    auto file = pb_start_guest_file_new(&job->arena);
    file->vmid = 100;
    file->is_vm = true;
    pb_start_guest_file_set_text(file, atl_machine_guest_file(metadata, &job->arena));
    pb_start_guest_file_add_assumed(file, &job->arena, NULL, "efidisk0");
    for (size_t i = 0; i < metadata->disks->n_entry; i++)
        pb_start_guest_file_add_assumed(file, &job->arena, NULL, metadata->disks->entry[i]->key);
    pb_start_check_request_add_guest(&request, &job->arena, NULL, file);
    (void)atl_bus_call(job->agent->bus, &atl_rpc_start_v1_StartChecks_Check, &request.base,
                       &(const struct atl_call_options){.deadline = 20 * ATL_SECOND}, on_start_checked, job);
}

static void rpc_get_metadata(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__ImportMetadataRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    const char *prefix = atl_arena_format(&job->arena, "%s:", in->storage);
    const bool is_id = in->volume[strcspn(in->volume, ":/")] == ':';
    struct storage_foreign *machine =
        new_foreign(job, is_id ? in->volume : atl_arena_format(&job->arena, "%s%s", prefix, in->volume));
    machine->configuration = in->configuration;
    if (!atl_text_begins(machine->volid, prefix))
        job->code = atl_fail(&job->err, ATL_E_INVALID, NULL, "volume '%s' is not on storage '%s'", in->volume,
                             in->storage);
    else
        job->code = storage_foreign_find_machine(machine, &job->config, job->agent->node, &job->err);
    blame_volume(job);
    job->finish = check_start;
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, read_metadata);
}

/* --- one disk --- */

static void inspect_disk(struct storage_job *job)
{
    struct storage_foreign *disk = job->extra;
    ATL_CLOSE_AT_EXIT int fd = -1;
    job->code = storage_foreign_open(disk, &fd, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_package_verify_early(disk, fd, &job->err);
    if (job->code != ATL_OK)
        return;
    auto info = pb_storage_volume_info_new(&job->arena);
    pb_storage_volume_info_set_volid(info, disk->volid);
    pb_storage_volume_info_set_path(info, "");
    pb_storage_volume_info_set_content(info, "import");
    pb_storage_volume_info_set_format(info, storage_format_to_text(disk->format));
    pb_storage_volume_info_set_storage_type(info, disk->storage->type_name);
    info->size_bytes = disk->size_bytes;
    job->output = &info->base;
}

void storage_foreign_answer_path(struct storage_job *job, const char *volid)
{
    job->code = storage_foreign_find_disk(new_foreign(job, volid), &job->config, job->agent->node, &job->err);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, inspect_disk);
}

/* --- the disks of a live import --- */

static void measure_disks(struct storage_job *job)
{
    Atoll__Storage__V1__ReaderJob *reader = job->extra;
    Atoll__Storage__V1__ReaderResult *result = NULL;
    job->code = storage_esxi_run(job->storage, reader, &job->arena, &result, &job->err);
    if (job->code != ATL_OK)
        return;
    pb_storage_reader_job_set_verb(reader, "serve");
    pb_storage_reader_job_set_limit_bytes_s(reader,
                                            storage_bandwidth_limit(job->storage, STORAGE_CLONING, 0));
    reader->files = result->files;
    reader->n_files = result->n_files;
    job->output = &reader->base;
}

static enum atl_code add_disk(struct storage_job *job, const char *volid)
{
    struct storage_foreign disk = {.arena = &job->arena, .volid = volid};
    ATL_TRY(storage_foreign_find_disk(&disk, &job->config, job->agent->node, &job->err));
    if (disk.file == NULL || (job->storage != NULL && job->storage != disk.storage))
        return atl_fail(&job->err, ATL_E_INVALID, "volid", "the disks are not on one esxi storage");
    job->storage = disk.storage;
    if (job->extra == NULL)
        job->extra = storage_esxi_job(disk.storage, "disks", &job->arena);
    pb_storage_reader_job_add_files(job->extra, &job->arena, NULL, disk.file);
    return ATL_OK;
}

static void rpc_locate_disks(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__LocateDisksRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    if (in->n_volid == 0)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "volid", "name at least one disk");
    for (size_t i = 0; job->code == ATL_OK && i < in->n_volid; i++)
        job->code = add_disk(job, in->volid[i]);
    job->pool = job->agent->fetch_pool;
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, measure_disks);
}

ATL_HANDLERS(storage_v1_Imports, struct storage_agent, .GetImportMetadata = rpc_get_metadata);

ATL_HANDLERS(storage_v1_ImportSources, struct storage_agent, .LocateDisks = rpc_locate_disks);

void storage_serve_imports(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Imports, agent);
    ATL_SERVE(agent->bus, storage_v1_ImportSources, agent);
}
