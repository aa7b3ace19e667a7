/* Fuzzes the client's readers of REST answers. The input is the JSON data of every answer; nothing connects.
 */
#include <json-c/json.h>

#include "backup/connection.h"

static const char *answer;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
/* The linker redirects atl_pbs_client_call() to this function. */
enum atl_code answer_call(struct atl_pbs_client *client, const struct atl_pbs_call *call,
                          struct json_object **ret_data,
                          struct atl_error *err) __asm__("__wrap_atl_pbs_client_call");

enum atl_code answer_call(struct atl_pbs_client *, const struct atl_pbs_call *, struct json_object **ret_data,
                          struct atl_error *)
{
    if (ret_data != NULL)
        *ret_data = json_tokener_parse(answer);
    return ATL_OK;
}

static void read_lists(struct atl_pbs_client *client, struct atl_arena *arena)
{
    struct atl_pbs_snapshot_info *snapshots = NULL;
    const char **names = NULL;
    size_t count = 0;
    if (atl_pbs_list_snapshots(client, NULL, NULL, arena, &snapshots, &count, NULL) == ATL_OK)
        for (size_t i = 0; i < count; i++)
            atl_assert(atl_pbs_type_valid(snapshots[i].snapshot.type));
    if (atl_pbs_list_namespaces(client, arena, &names, &count, NULL) == ATL_OK)
        for (size_t i = 0; i < count; i++)
            atl_assert(atl_pbs_namespace_valid(names[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct atl_pbs_repository repository = {
        .server = "127.0.0.1", .datastore = "main", .username = "ann@pve", .password = "unused"};
    static const struct atl_pbs_snapshot snapshot = {"vm", "100", 1};
    static struct atl_pbs_client *client;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    struct atl_pbs_status status;
    enum atl_code code = client != NULL ? ATL_OK : atl_pbs_client_new(&repository, &client, NULL);
    atl_assert(code == ATL_OK);
    answer = atl_arena_strndup(&arena, (const char *)data, size);
    read_lists(client, &arena);
    (void)atl_pbs_get_status(client, &status, NULL);
    (void)atl_pbs_get_notes(client, &snapshot, &notes, NULL);
    return 0;
}
