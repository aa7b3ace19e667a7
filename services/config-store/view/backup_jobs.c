/* Tells the cluster's status which backup and replication jobs have failed or were missed. */
#include <string.h>

#include "atoll/backup/v1/job_state.atl.h"
#include "atoll/replication/v1/replication.atl.h"
#include "pure/base/job_state.h"
#include "pure/codec/codec.h"
#include "pure/storage/replica_record.h"
#include "tree/store.h"
#include "view/view.h"

constexpr int TEXT_MAX = 512;

static void add_run(const char *job, const Atoll__Backup__V1__NodeRun *run,
                    Atoll__Cluster__V1__GetStatusReply *status, struct atl_arena *arena)
{
    if (run->result == NULL || (strcmp(run->result, "failed") != 0 && strcmp(run->result, "missed") != 0))
        return;
    for (size_t i = 0; i < status->n_entry; i++) {
        Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        if (strcmp(row->type, "node") != 0 || strcmp(row->name, run->node) != 0)
            continue;
        if (row->backup == NULL)
            row->backup = atl_arena_format(arena, "%s %s", job, run->result);
        else if (strlen(row->backup) < TEXT_MAX)
            row->backup = atl_arena_format(arena, "%s, %s %s", row->backup, job, run->result);
    }
}

static void add_replication_jobs(const struct config_tree *tree, Atoll__Cluster__V1__GetStatusReply *status,
                                 struct atl_arena *arena)
{
    size_t length = strlen(ATL_REPLICA_JOB_STATES);
    for (size_t at = config_tree_seek(tree, ATL_REPLICA_JOB_STATES);
         at < tree->count && strncmp(tree->files[at]->path, ATL_REPLICA_JOB_STATES, length) == 0; at++) {
        const struct config_file *file = tree->files[at];
        const Atoll__Replication__V1__JobState *state =
            (const void *)atl_unpack(&atl_msg_replication_v1_JobState, file->bytes, file->size, arena);
        if (state == NULL || state->node == NULL || state->fail_count == 0)
            continue;
        const Atoll__Backup__V1__NodeRun run = {.node = state->node,
                                                .result = atl_arena_strdup(arena, "failed")};
        add_run(atl_arena_format(arena, "replication %s", file->path + length), &run, status, arena);
    }
}

void config_view_backup_jobs(struct config_service *config, Atoll__Cluster__V1__GetStatusReply *status,
                             struct atl_arena *arena)
{
    const struct config_tree *tree = config_store_tree(config->store);
    size_t length = strlen(ATL_JOB_STATE_FOLDER);
    for (size_t at = config_tree_seek(tree, ATL_JOB_STATE_FOLDER);
         at < tree->count && strncmp(tree->files[at]->path, ATL_JOB_STATE_FOLDER, length) == 0; at++) {
        const struct config_file *file = tree->files[at];
        const Atoll__Backup__V1__JobState *state =
            (const void *)atl_unpack(&atl_msg_backup_v1_JobState, file->bytes, file->size, arena);
        for (size_t i = 0; state != NULL && i < state->n_run; i++)
            add_run(file->path + length, state->run[i], status, arena);
    }
    add_replication_jobs(tree, status, arena);
}
