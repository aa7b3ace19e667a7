/* atoll-backup-agent: backup jobs, backup stores and the schedule of replication. */
/* Security of backup-agent. Outside input: requests of users. */
#include "backup.h"

int main(int argc, char **argv)
{
    size_t task_count = 0;
    const struct atl_task_type *tasks = backup_task_types(&task_count);
    return atl_program_main(&(const struct atl_program_spec){.name = "backup-agent",
                                                             .summary = "backups and replication of a node",
                                                             .tasks = tasks,
                                                             .task_count = task_count,
                                                             .start = backup_start,
                                                             .stop = backup_stop},
                            argc, argv);
}
