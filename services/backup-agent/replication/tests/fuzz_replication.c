/* Any bytes as replication.cfg, and as the record of a guest's replicas. */
#include <string.h>

#include "core/replication/jobs.h"
#include "pure/storage/replica_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_jobs(const uint8_t *data, size_t size, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct backup_replication_config config;
    if (backup_replication_read((const char *)data, size, arena, &config, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < config.count && i < 8; i++) {
        struct backup_replication_job *job = &config.jobs[i];
        Atoll__Replication__V1__JobState state = ATOLL__REPLICATION__V1__JOB_STATE__INIT;
        int64_t next = 0;
        atl_assert(backup_replication_find(&config, job->section->id) != NULL);
        backup_replication_record(&state, 1700000000, 1, NULL);
        (void)backup_replication_next(job, &state, 1700000001, NULL, &next);
        (void)backup_replication_follow(job, "n2", arena);
        atl_assert(!backup_replication_follow(job, "n2", arena));
    }
    atl_objects_write(&config.file, &text);
}

static void read_record(const uint8_t *data, size_t size, struct atl_arena *arena)
{
    Atoll__Replication__V1__Record *record = atl_replica_read(data, size, arena);
    if (record == NULL)
        return;
    (void)atl_replica_serves(record, "n2", "v");
    atl_replica_remove(record, "n2");
    atl_assert(!atl_replica_serves(record, "n2", "v"));
    (void)atl_replica_pack(record, arena, &size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    read_jobs(data, size, &arena);
    read_record(data, size, &arena);
    return 0;
}
