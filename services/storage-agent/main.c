/* atoll-storage-agent: storages of a node and the volumes on them. */
/* Security of storage-agent. Outside input: requests of users; uploads; answers of backup servers. */

#include "storage.h"

/* Each task digests storage.cfg, and the first digest initialises OpenSSL. */
static void prepare_digests(void)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest("", 0, digest);
}

int main(int argc, char **argv)
{
    static atl_standby_step_fn *const standby_steps[] = {prepare_digests, NULL};
    return atl_program_main(&(const struct atl_program_spec){.name = "storage-agent",
                                                             .summary = "storages of a node",
                                                             .tasks = storage_task_types,
                                                             .task_count = storage_task_type_count,
                                                             .standby_steps = standby_steps,
                                                             .start = storage_start,
                                                             .stop = storage_stop},
                            argc, argv);
}
