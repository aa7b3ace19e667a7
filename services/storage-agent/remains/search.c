/* Asks all nodes which ids have volumes or backups. */
#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/remains.msg.h"
#include "bus/directory.h"
#include "pure/base/array.h"
#include "pure/storage/replica_record.h"
#include "remains/remains.h"

static int by_id(const void *a, const void *b)
{
    const Atoll__Storage__V1__Remnant *left = a;
    const Atoll__Storage__V1__Remnant *right = b;
    return ATL_COMPARE(left->vmid, right->vmid);
}

static void add_reply(struct storage_search *search, const Atoll__Storage__V1__ListIdsReply *reply)
{
    for (size_t i = 0; i < reply->n_remnant; i++) {
        search->remnants = atl_arena_grow(search->arena, search->remnants, search->count, &search->capacity,
                                          sizeof *search->remnants);
        search->remnants[search->count] = *reply->remnant[i];
        search->remnants[search->count++].storage =
            atl_arena_strdup(search->arena, reply->remnant[i]->storage);
    }
    for (size_t i = 0; i < reply->n_unread_storage; i++)
        atl_list_add(&search->unread, atl_arena_strdup(search->arena, reply->unread_storage[i]),
                     search->arena);
    for (size_t i = 0; i < reply->n_disabled_storage; i++)
        atl_list_add(&search->disabled, atl_arena_strdup(search->arena, reply->disabled_storage[i]),
                     search->arena);
}

static void read_jobs(const struct storage_search *search, const char *path, struct atl_list *ids)
{
    const struct atl_file *file = atl_tree_cache_get(search->agent->tree_cache, path);
    if (file != NULL)
        storage_job_ids(file->bytes, ids, search->arena);
}

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct storage_search *search = user;
    if (reply->code == ATL_OK)
        add_reply(search, (const void *)reply->output);
    if (reply->code != ATL_OK || search->unread.count > 0)
        search->is_complete = false;
    if (--search->waiting > 0)
        return;
    if (search->count > 0)
        qsort(search->remnants, search->count, sizeof *search->remnants, by_id);
    read_jobs(search, "jobs.cfg", &search->backup_jobs);
    read_jobs(search, "replication.cfg", &search->replication_jobs);
    search->done(search);
}

static void on_own_reply(const struct atl_reply *reply, void *user)
{
    struct storage_search *search = user;
    if (reply->code != ATL_OK)
        search->own_error = reply->error;
    on_reply(reply, user);
}

/* node NULL is this node. */
static void ask_node(struct storage_search *search, const char *node)
{
    auto request = pb_storage_find_remains_request();
    if (search->vmid != 0)
        pb_storage_find_remains_request_set_vmid(&request, search->vmid);
    if (node != NULL)
        pb_storage_find_remains_request_set_covered_by(&request, search->agent->node);
    search->waiting++;
    (void)atl_bus_call(search->agent->bus, &atl_rpc_storage_v1_Remains_ListIds, &request.base,
                       &(const struct atl_call_options){.deadline = search->deadline, .node = node},
                       node != NULL ? on_reply : on_own_reply, search);
}

void storage_search_begin(struct storage_search *search)
{
    const struct atl_directory *directory = search->agent->program->directory;
    search->is_complete = true;
    ask_node(search, NULL);
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        if (!node->associate && strcmp(node->node, search->agent->node) != 0)
            ask_node(search, node->node);
    }
}

static size_t find_first(const struct storage_search *search, uint32_t vmid)
{
    size_t low = 0;
    for (size_t high = search->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (search->remnants[middle].vmid < vmid)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void add_remnant(struct storage_remains *remains, const Atoll__Storage__V1__Remnant *remnant)
{
    if (!remnant->is_backup) {
        if (remnant->newest > remains->newest_volume)
            remains->newest_volume = remnant->newest;
        return;
    }
    if (!remains->has_backups || remnant->oldest < remains->oldest_backup)
        remains->oldest_backup = remnant->oldest;
    if (remnant->newest > remains->newest_backup)
        remains->newest_backup = remnant->newest;
    remains->has_backups = true;
}

struct storage_remains storage_search_result(const struct storage_search *search, uint32_t vmid)
{
    const char *id = atl_arena_format(search->arena, "%" PRIu32, vmid);
    struct storage_remains remains = {.is_complete = search->is_complete, .disabled = search->disabled};
    for (size_t i = find_first(search, vmid); i < search->count && search->remnants[i].vmid == vmid; i++) {
        atl_list_add(&remains.storages, search->remnants[i].storage, search->arena);
        add_remnant(&remains, &search->remnants[i]);
    }
    remains.has_job =
        atl_list_has(&search->backup_jobs, id) || atl_list_has(&search->replication_jobs, id) ||
        atl_tree_cache_get(search->agent->tree_cache, atl_replica_path(vmid, search->arena)) != NULL;
    return remains;
}

struct guest_search {
    uint32_t vmid;
    bool is_found;
};

static void match_guest(const char *path, const struct atl_file *, void *user)
{
    struct guest_search *search = user;
    bool is_container = false;
    search->is_found = search->is_found || storage_guest_of_path(path, &is_container) == search->vmid;
}

bool storage_id_has_guest(const struct storage_agent *agent, uint32_t vmid)
{
    struct guest_search search = {.vmid = vmid};
    atl_tree_cache_each(agent->tree_cache, "nodes/", match_guest, &search);
    return search.is_found;
}
