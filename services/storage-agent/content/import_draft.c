/* Removes the draft that a killed task "volimport" has left in a folder. The drivers of devices tidy theirs.
 */
#include <string.h>

#include "content/volume_tasks.h"
#include "drivers/dir.h"
#include "io/fs.h"

#define NOTE "draft"

constexpr int NOTE_BYTES_MAX = 8192;

enum atl_code storage_import_note_draft(const struct storage_stream *stream, const struct storage_slot *slot,
                                        struct atl_error *err)
{
    if (slot->folder[0] == '\0' || !dir_temporary_ours(slot->temporary))
        return ATL_OK;
    return atl_task_write_note(stream->meter.task, NOTE,
                               atl_arena_format(stream->arena, "%s\n%s\n%s",
                                                storage_volume_to_text(&slot->volume, stream->arena),
                                                slot->temporary, slot->folder),
                               err);
}

/* The name of a draft is unique, so a volume that was completed stays. */
static void discard_draft(struct storage_job *job)
{
    ATL_BUF_AT_EXIT struct atl_buf note = {0};
    struct storage_slot slot = {.fd = -1, .claim = -1, .reserved = true};
    if (atl_fs_read(job->extra, NOTE_BYTES_MAX, NULL, &note, NULL) != ATL_OK || note.length == 0)
        return;
    char *folder = note.data;
    const char *volid = strsep(&folder, "\n");
    const char *temporary = strsep(&folder, "\n");
    if (folder == NULL || storage_volume_parse(volid, NULL, &slot.volume, NULL) != ATL_OK ||
        !atl_copy(slot.temporary, sizeof slot.temporary, temporary) ||
        !atl_copy(slot.folder, sizeof slot.folder, folder))
        return;
    const struct storage_definition *storage = storage_config_find(&job->config, slot.volume.storage);
    if (storage != NULL)
        dir_discard(storage, &slot);
}

void storage_import_task_ended(struct storage_agent *agent, const struct atl_task_info *info)
{
    if (strcmp(info->parts.type, "volimport") != 0 || info->outcome != ATL_OUTCOME_INTERRUPTED)
        return;
    struct storage_job *job = storage_job_new(agent, NULL, NULL, NULL);
    if (job == NULL) /* the agent is starting, and sweeps all folders */
        return;
    job->extra = atl_arena_format(&job->arena, "%s/tasks/storage-agent/%s/" NOTE, agent->program->state_dir,
                                  info->upid);
    job->finish = storage_job_free;
    storage_job_submit(job, discard_draft);
}
