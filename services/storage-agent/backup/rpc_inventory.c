/* The service Inventory: asks all storages for their backups at once. core/inventory.h makes the lists. */
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/config.msg.h"
#include "atoll/backup/v1/inventory.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "backup/listing.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "core/inventory.h"
#include "pure/access/retired.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"
#include "tree/bin.h"

static const atl_ns source_wait = 20 * ATL_SECOND;
static const atl_ns name_wait = 3 * ATL_SECOND;
constexpr int NAME_READS_MAX = 8; /* for one request; the next request names further guests */
constexpr int SAVED_NAMES_MAX = 10000;

struct inventory_op { /* in the request's arena */
    struct storage_agent *agent;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Backup__V1__InventoryRequest *in;
    struct asked_source **items;
    size_t count;
    size_t capacity;
    size_t waiting;
    bool has_read_names;
};

/* A storage on one node, or a shared one. Of several nodes, the first good answer counts. */
struct asked_source {
    struct inventory_op *op;
    struct storage_inventory_source source;
};

struct source_call {
    struct asked_source *asked;
    char *node;
};

static void add_tree_file(const char *path, const struct atl_file *file, void *inventory)
{
    storage_inventory_add_file(inventory, path, file->bytes, file->size);
}

static void release_inventory(struct inventory_op *op);

struct name_call {
    struct inventory_op *op;
    const Atoll__Backup__V1__InventoryRow *backup;
};

/* A backup never changes, so the agent remembers its name, and also that it cannot be read. */
static void on_saved_config(const struct atl_reply *reply, void *user)
{
    const struct name_call *call = user;
    auto names = &call->op->agent->saved_names;
    const char *config =
        reply->code == ATL_OK ? ((const Atoll__Backup__V1__ExtractConfigReply *)reply->output)->value : NULL;
    if (names->by_volid.count >= SAVED_NAMES_MAX) {
        atl_arena_done(&names->arena);
        *names = (typeof(*names)){0};
    }
    const char *name =
        config != NULL
            ? atl_former_guest_from_file(call->backup->type, config, strlen(config), call->op->arena).name
            : NULL;
    if (reply->code != ATL_E_UNAVAILABLE && reply->code != ATL_E_DEADLINE && reply->code != ATL_E_LIMIT)
        atl_map_put(&names->by_volid, atl_arena_strdup(&names->arena, call->backup->volid),
                    atl_arena_strdup(&names->arena, name ?: ""), &names->arena);
    release_inventory(call->op);
}

/* Returns true if the list must wait for the names in some backups. */
static bool read_saved_names(struct inventory_op *op, struct storage_inventory *inventory)
{
    const Atoll__Backup__V1__InventoryRow *unread[NAME_READS_MAX];
    op->waiting = storage_inventory_add_names(inventory, &op->agent->saved_names.by_volid, unread,
                                              op->has_read_names ? 0 : NAME_READS_MAX);
    op->has_read_names = true;
    for (size_t i = 0; i < op->waiting; i++) {
        auto request = pb_backup_extract_config_request();
        request.node = unread[i]->node;
        request.volume = unread[i]->volid;
        const struct name_call call = {op, unread[i]};
        const struct atl_call_options options = {
            .deadline = name_wait, .node = strcmp(request.node, op->agent->node) != 0 ? request.node : NULL};
        (void)atl_bus_call(op->agent->bus, &atl_rpc_backup_v1_BackupConfigs_ExtractConfig, &request.base,
                           &options, on_saved_config, atl_arena_copy(op->arena, &call, sizeof call));
    }
    return op->waiting > 0;
}

static void release_inventory(struct inventory_op *op)
{
    if (--op->waiting > 0)
        return;
    const struct atl_tree_cache *cache = op->agent->tree_cache;
    struct atl_subject subject;
    struct atl_error error = {0};
    if (atl_authorizer_subject(op->agent->authorizer, atl_request_principal(op->request), &subject, &error) !=
        ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }

    struct storage_inventory inventory = {.arena = op->arena, .subject = &subject, .request = op->in};
    atl_tree_cache_each(cache, "nodes/", add_tree_file, &inventory);
    atl_tree_cache_each(cache, ATL_RETIRED_FOLDER, add_tree_file, &inventory);
    for (size_t i = 0; i < op->count; i++)
        storage_inventory_add_source(&inventory, &op->items[i]->source);
    const bool lists_guests = atl_request_rpc(op->request) == &atl_rpc_backup_v1_Inventory_ListGuests;
    if (lists_guests) {
        const struct atl_bin bin = atl_bin_from_cache(cache, op->arena);
        storage_inventory_add_bin(&inventory, &bin);
    }
    if (read_saved_names(op, &inventory))
        return;
    const Atoll__Backup__V1__InventoryList list =
        (lists_guests ? storage_inventory_guests : storage_inventory_backups)(&inventory);
    (void)atl_request_reply(op->request, &list.base);
}

static void on_source_listed(const struct atl_reply *reply, void *user)
{
    const struct source_call *call = user;
    struct storage_inventory_source *source = &call->asked->source;
    struct inventory_op *op = call->asked->op;
    if (source->content == NULL) {
        source->node = call->node;
        if (reply->code == ATL_OK)
            source->content = atl_repack(reply->output, &atl_msg_storage_v1_ListContentReply, op->arena);
        else
            source->reason = atl_arena_strdup(op->arena, reply->error.text);
    }
    release_inventory(op);
}

/* The agent asks under its own name, because the owner of a deleted guest has no right on its id. */
static void ask_for_backups(struct inventory_op *op, const struct storage_definition *storage,
                            const char *node, bool joins_last)
{
    if (!joins_last) {
        struct asked_source *asked = atl_arena_new(op->arena, struct asked_source);
        *asked = (struct asked_source){.op = op, .source.storage = atl_arena_strdup(op->arena, storage->id)};
        ATL_PUSH(op->arena, op, asked);
    }
    struct source_call *call = atl_arena_new(op->arena, struct source_call);
    *call = (struct source_call){op->items[op->count - 1], atl_arena_strdup(op->arena, node)};

    auto list = pb_storage_list_content_request();
    list.node = call->node;
    list.storage = call->asked->source.storage;
    pb_storage_list_content_request_set_content(&list, "backup");
    if (op->in->guest != NULL)
        pb_storage_list_content_request_set_vmid(&list, (uint32_t)strtoul(op->in->guest, NULL, 10));
    const atl_ns most = atl_request_remaining(op->request) / 4 * 3;
    const struct atl_call_options options = {.deadline = most > 0 && most < source_wait ? most : source_wait,
                                             .node = strcmp(node, op->agent->node) != 0 ? node : NULL};
    op->waiting++;
    (void)atl_bus_call(op->agent->bus, &atl_rpc_storage_v1_Storage_ListContent, &list.base, &options,
                       on_source_listed, call);
}

static void ask_nodes_of(struct inventory_op *op, const struct storage_definition *storage)
{
    const struct atl_directory *directory = op->agent->program->directory;
    const struct storage_driver *driver = storage_driver_find(storage->type_name);
    const bool is_shared = storage->shared || (driver != NULL && driver->is_backup_server);
    const size_t first = op->count;
    if (storage_is_on_node(storage, op->agent->node))
        ask_for_backups(op, storage, op->agent->node, false);
    if (is_shared && op->count > first)
        return;
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        if (!node->associate && strcmp(node->node, op->agent->node) != 0 &&
            storage_is_on_node(storage, node->node))
            ask_for_backups(op, storage, node->node, is_shared && op->count > first);
    }
}

static enum atl_code list_inventory(struct storage_agent *agent, struct atl_request *request,
                                    const Atoll__Backup__V1__InventoryRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct storage_config config;
    struct atl_subject subject;
    ATL_TRY(storage_read_config(agent, arena, &config, err));
    ATL_TRY(atl_authorizer_subject(agent->authorizer, atl_request_principal(request), &subject, err));
    struct inventory_op *op = atl_arena_new(arena, struct inventory_op);
    *op = (struct inventory_op){.agent = agent, .request = request, .arena = arena, .in = in, .waiting = 1};
    for (size_t i = 0; i < config.count; i++)
        if (storage_supports_content(&config.storages[i], STORAGE_BACKUP) &&
            storage_inventory_may_read(&subject, config.storages[i].id))
            ask_nodes_of(op, &config.storages[i]);
    release_inventory(op);
    return ATL_OK;
}

ATL_HANDLERS(backup_v1_Inventory, struct storage_agent, .ListBackups_try = list_inventory,
             .ListGuests_try = list_inventory);

void storage_serve_inventory(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, backup_v1_Inventory, agent);
}
