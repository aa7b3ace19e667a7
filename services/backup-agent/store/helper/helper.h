/* The parts of atoll-backup-store that run tasks and answer the agent's queries. */
#ifndef BACKUP_STORE_HELPER_H
#define BACKUP_STORE_HELPER_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "store/s3/s3.h"
#include "task/task.h"

atl_task_fn backup_run_task;

enum atl_code backup_task_create(struct atl_task *task, Atoll__Datastore__V1__Job *job,
                                 struct atl_arena *arena, struct atl_error *err);
enum atl_code backup_task_connect(struct atl_task *task, Atoll__Datastore__V1__Job *job,
                                  struct atl_arena *arena, struct atl_error *err);

/* Both write a packed answer to standard output: ListReply with one entry for each path, or SnapshotsReply.
 */
enum atl_code backup_print_usage(char *const *paths, struct atl_error *err);
enum atl_code backup_print_snapshots(const struct backup_store *store, struct atl_error *err);
/* Reads a packed Job with a deletion or a prune from standard input, and writes its Foresight. */
enum atl_code backup_print_foresight(struct atl_error *err);
/* Writes the packed answer of backup_s3_answer_query(). */
enum atl_code backup_print_provider(const struct backup_s3_query *query, struct atl_error *err);

#endif
