/* Looks into jobs.cfg; see backup_jobs.h. */
#include "pure/storage/backup_jobs.h"

#include "atoll/backup/v1/jobs.atl.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

const char *atl_backup_job_find(const void *jobs_cfg, size_t size, const char *storage,
                                struct atl_arena *arena)
{
    const struct atl_message *table = &atl_msg_backup_v1_JobEntry;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(table, "type", "id", jobs_cfg, size, arena, &sections, &count, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *job = sections[i].message;
        if (job == NULL)
            continue;
        const bool uses_default = atl_text_is(atl_message_text(table, job, "type", arena), "vzdump") &&
                                  !atl_message_given(table, job, "dumpdir");
        const char *target = atl_message_text(table, job, "storage", arena) ?: uses_default ? "local" : NULL;
        if (atl_text_is(target, storage))
            return sections[i].name;
    }
    return NULL;
}
