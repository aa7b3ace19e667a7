/* atoll-import-pve: runs the tasks of the import and the export for config-store. */
/*
 * Security of import-pve. User: atoll-config. Outside input: the configuration and the answers of Proxmox VE.
 */
#include <locale.h>
#include <stdio.h>
#include <string.h>

#include "atoll/import/v1/pve.atl.h"
#include "pve/worker.h"

static const struct {
    const char *type;
    importer_worker_fn *fn;
} jobs[] = {{"pveimport", importer_worker_import},
            {"pveconfirm", importer_worker_confirm},
            {"pvecancel", importer_worker_cancel},
            {"pveexport", importer_worker_export}};

static enum atl_code run_task(struct atl_task *task, struct atl_error *err)
{
    struct importer_worker worker = {.task = task};
    importer_side_init(&worker.here, &worker);
    importer_side_init(&worker.source, &worker);
    ATL_TRY(ATL_TASK_SPEC(task, atoll__import__v1__work, &worker.work, err));

    enum atl_code code = atl_task_bus(task, &worker.bus, err);
    for (size_t i = 0; i < ATL_COUNT(jobs) && code == ATL_OK; i++)
        if (strcmp(jobs[i].type, atl_task_parts(task)->type) == 0)
            code = jobs[i].fn(&worker, err);

    atl_treelock_release_wait(worker.bus, &worker.lock);
    atl_peer_free(&worker.source.peer);
    config_batch_commit(&worker.changes);
    config_batch_done(&worker.changes);
    config_tree_done(&worker.tree);
    atl_arena_done(&worker.arena);
    return code;
}

int main(int argc, char **argv)
{
    struct atl_task_type types[ATL_COUNT(jobs)];
    if (!atl_task_is_worker(argc, argv)) {
        (void)fputs("Only config-store runs this program. Use 'atoll import pve'.\n", stderr);
        return 2;
    }
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* libarchive converts the names of members to the locale */
    for (size_t i = 0; i < ATL_COUNT(jobs); i++)
        types[i] = (struct atl_task_type){jobs[i].type, run_task};
    return atl_task_main(argc, argv, types, ATL_COUNT(types));
}
