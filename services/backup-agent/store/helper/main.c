/* atoll-backup-store: the helper of backup-agent that works in the folders of backup stores. */
/*
 * Security of backup-store. User: atoll-backup. Outside input: requests of backup clients; answers of other
 * stores and of S3.
 */
#include <stdio.h>
#include <string.h>

#include "store/helper/helper.h"
#include "store/server/server.h"
#include "store/state.h"

constexpr int CONNECTION_FD = 3;

static const char usage[] =
    "usage: atoll-backup-store gc FOLDER        remove the chunks that no snapshot uses\n"
    "       atoll-backup-store verify FOLDER    check all snapshots\n"
    "       atoll-backup-store create FOLDER    make a store of an existing folder\n"
    "Run it as the owner of the folder. backup-agent also uses it to serve clients and to run tasks.\n";

static enum atl_code run_on_folder(const char *command, const char *path, struct atl_error *err)
{
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    const struct backup_work work = {.store = &store};
    const struct backup_verify all = {.scope = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX}};
    if (strcmp(command, "create") == 0)
        return backup_store_create(path, err);
    ATL_TRY(backup_store_init(&store, path, err));
    if (strcmp(command, "snapshots") == 0)
        return backup_print_snapshots(&store, err);
    if (backup_path_exists(store.fd, ".atoll/" BACKUP_S3_STATUS))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the chunks of this store lie in a bucket; use 'atoll datastore %s'", command);
    return strcmp(command, "gc") == 0 ? backup_collect(&work, err) : backup_verify(&work, &all, err);
}

static bool is_folder_command(const char *command)
{
    return strcmp(command, "gc") == 0 || strcmp(command, "verify") == 0 || strcmp(command, "create") == 0 ||
           strcmp(command, "snapshots") == 0;
}

static int report_result(enum atl_code code, const struct atl_error *error)
{
    if (code != ATL_OK)
        (void)fprintf(stderr, "%s\n", error->text);
    return code == ATL_OK ? 0 : 1;
}

/* LeakSanitizer guesses where a library that was loaded late has its thread-local data, and may crash on
 * that. */
const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "intercept_tls_get_addr=0";
}

int main(int argc, char **argv)
{
    static const struct atl_task_type types[] = {
        {BACKUP_TASK_CREATE, backup_run_task},  {BACKUP_TASK_CONNECT, backup_run_task},
        {BACKUP_TASK_GC, backup_run_task},      {BACKUP_TASK_VERIFY, backup_run_task},
        {BACKUP_TASK_PRUNE, backup_run_task},   {BACKUP_TASK_SYNC, backup_run_task},
        {BACKUP_TASK_MOVE, backup_run_task},    {BACKUP_TASK_OWNER, backup_run_task},
        {BACKUP_TASK_REFRESH, backup_run_task}, {BACKUP_TASK_DELETE, backup_run_task},
        {BACKUP_TASK_RETURN, backup_run_task}};
    struct atl_error error = {0};
    if (atl_task_is_worker(argc, argv))
        return atl_task_main(argc, argv, types, ATL_COUNT(types));
    if (argc == 5 && strcmp(argv[1], "serve") == 0)
        return backup_serve(
            &(struct backup_connection){.node = argv[2], .run_dir = argv[3], .state_dir = argv[4]},
            CONNECTION_FD);
    if ((argc == 4 || argc == 6) && strcmp(argv[1], "provider") == 0) {
        const struct backup_s3_query query = {argv[2], argv[3], argv[4], argc == 6 ? argv[5] : NULL};
        return report_result(backup_print_provider(&query, &error), &error);
    }
    if (argc == 2 && strcmp(argv[1], "foresee") == 0)
        return report_result(backup_print_foresight(&error), &error);
    bool wants_usage = argc >= 3 && strcmp(argv[1], "usage") == 0;
    if (!wants_usage && (argc != 3 || !is_folder_command(argv[1]))) {
        bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;
        (void)fputs(usage, wants_help ? stdout : stderr);
        return wants_help ? 0 : 2;
    }
    return report_result(
        wants_usage ? backup_print_usage(argv + 2, &error) : run_on_folder(argv[1], argv[2], &error), &error);
}
