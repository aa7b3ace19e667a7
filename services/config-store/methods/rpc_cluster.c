/* /version, /nodes and /cluster/...: answered from memory and filtered by the caller's permissions. */
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/cluster/v1/warnings.atl.h"
#include "atoll/storage/v1/remains.atl.h"
#include "atoll/storage/v1/remains.msg.h"
#include "bus/handlers.h"
#include "cluster/address.h"
#include "cluster/cluster.h"
#include "config.h"
#include "core/migrations/migrations.h"
#include "core/tree/options.h"
#include "core/view/notes.h"
#include "core/view/warnings.h"
#include "pure/base/array.h"
#include "pure/base/upid.h"
#include "pure/formats/stored_format.h"
#include "view/view.h"

static void handle_version(struct config_service *config, struct atl_request *request,
                           const Atoll__Cluster__V1__GetVersionRequest *)
{
    auto reply = pb_cluster_get_version_reply();
    /* This is the version of the API: clients choose their parameters by it. */
    pb_cluster_get_version_reply_set_version(&reply, "9.0.0");
    pb_cluster_get_version_reply_set_release(&reply, "9.0");
    pb_cluster_get_version_reply_set_repoid(&reply, "a7011000");
    const char *options = config_view_options(config->view);
    char console[32];
    char keyboard[32];
    if (config_line_value(options, "console", console, sizeof console))
        reply.console = console;
    if (config_line_value(options, "keyboard", keyboard, sizeof keyboard))
        reply.keyboard = keyboard;
    (void)atl_request_reply(request, &reply.base);
}

/* --- /cluster/resources
 * ------------------------------------------------------------------------------------- */

struct list_op {
    struct config_service *config;
    bool whole;  /* unfiltered: a service such as ha-crm calls without a user */
    bool as_sdn; /* version 8 of the API gave the rows of zones the type "sdn" */
    struct atl_subject subject;
    struct atl_arena *arena;
    Atoll__Cluster__V1__ListResourcesReply reply;
    size_t capacity;
};

static void add_row(struct list_op *list_op, Atoll__Cluster__V1__ResourcesRow *row)
{
    ATL_APPEND(list_op->arena, list_op->reply.entry, list_op->reply.n_entry, &list_op->capacity, row);
}

static bool may_see(struct list_op *list_op, const char *path, atl_privs privs)
{
    return list_op->whole || atl_subject_may(&list_op->subject, path, privs, 0);
}

static void add_guests(struct list_op *list_op)
{
    size_t count = 0;
    struct config_guest_row *const *guests =
        config_status_guests(config_view_status(list_op->config->view), &count);
    atl_privs audit = atl_priv_from_text("VM.Audit");
    for (size_t i = 0; i < count; i++)
        if (may_see(list_op, guests[i]->acl_path, audit))
            add_row(list_op, &guests[i]->row);
}

static void add_storages(struct list_op *list_op)
{
    size_t count = 0;
    struct config_storage_row *const *storages =
        config_status_storages(config_view_status(list_op->config->view), &count);
    atl_privs any = atl_priv_from_text("Datastore.Audit") | atl_priv_from_text("Datastore.AllocateSpace");
    for (size_t i = 0; i < count; i++)
        if (may_see(list_op, storages[i]->acl_path, any))
            add_row(list_op, &storages[i]->row);
}

/* All users see the list of nodes; their figures need Sys.Audit. */
static void add_nodes(struct list_op *list_op)
{
    size_t count = 0;
    struct config_node_row *const *nodes =
        config_status_nodes(config_view_status(list_op->config->view), &count);
    atl_privs audit = atl_priv_from_text("Sys.Audit");
    for (size_t i = 0; i < count; i++) {
        Atoll__Cluster__V1__ResourcesRow *row = &nodes[i]->row;
        if (!may_see(list_op, nodes[i]->acl_path, audit)) {
            auto plain = pb_cluster_resources_row_new(list_op->arena);
            plain->id = row->id;
            plain->type = row->type;
            plain->node = row->node;
            plain->status = row->status;
            plain->level = row->level;
            plain->has_cgroup_mode = row->has_cgroup_mode;
            plain->cgroup_mode = row->cgroup_mode;
            row = plain;
        }
        add_row(list_op, row);
    }
}

static void add_pools(struct list_op *list_op)
{
    const struct config_status *status = config_view_status(list_op->config->view);
    const struct atl_acl *acl = list_op->subject.acl;
    atl_privs audit = atl_priv_from_text("Pool.Audit");
    for (size_t i = 0; i < acl->pool_count; i++) {
        char *path = atl_arena_format(list_op->arena, "/pool/%s", acl->pools[i].id);
        if (!atl_subject_may(&list_op->subject, path, audit, 0))
            continue;
        auto row = pb_cluster_resources_row_new(list_op->arena);
        row->id = path;
        row->type = atl_arena_strdup(list_op->arena, "pool");
        row->pool = atl_arena_strdup(list_op->arena, acl->pools[i].id);
        row->display_name = config_status_pool_name(status, row->pool);
        add_row(list_op, row);
    }
}

static void add_network(const char *node, const struct config_network *network, void *user)
{
    struct list_op *list_op = user;
    struct atl_arena *arena = list_op->arena;
    const char *kind = network->is_fabric ? "fabric" : "zone";
    if ((list_op->as_sdn && network->is_fabric) ||
        !may_see(list_op, atl_arena_format(arena, "/sdn/%ss/%s", kind, network->name),
                 atl_priv_from_text("SDN.Audit")))
        return;
    auto row = pb_cluster_resources_row_new(arena);
    char *name = atl_arena_strdup(arena, network->name);
    row->type = atl_arena_strdup(arena, list_op->as_sdn ? "sdn" : "network");
    row->node = atl_arena_strdup(arena, node);
    row->status = atl_arena_strdup(arena, network->status);
    if (network->type[0] != '\0')
        *(network->is_fabric ? &row->protocol : &row->zone_type) = atl_arena_strdup(arena, network->type);
    if (list_op->as_sdn) {
        row->id = atl_arena_format(arena, "sdn/%s/%s", node, name);
        row->sdn = name;
    } else {
        row->id = atl_arena_format(arena, "network/%s/%s/%s", node, kind, name);
        row->network = name;
        pb_cluster_resources_row_set_network_type(row, kind);
    }
    add_row(list_op, row);
}

/* The plain bridges of a node form the zone "localnetwork". */
static void add_networks(struct list_op *list_op)
{
    static const struct config_network local[] = {{.name = "localnetwork", .status = "unknown"},
                                                  {.name = "localnetwork", .status = "ok"}};
    const struct config_status *status = config_view_status(list_op->config->view);
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(status, &count);
    for (size_t i = 0; i < count; i++)
        add_network(nodes[i]->name, &local[nodes[i]->online], list_op);
    config_status_each_network(status, add_network, list_op);
}

static void handle_resources(struct config_service *config, struct atl_request *request,
                             const Atoll__Cluster__V1__ListResourcesRequest *params)
{
    struct list_op list_op = {.config = config, .arena = atl_request_arena(request)};
    list_op.reply = pb_cluster_list_resources_reply();
    list_op.whole = atl_request_principal(request)->user == NULL;
    if (!list_op.whole && !config_get_subject(config, request, &list_op.subject))
        return;
    const char *type = params->type;
    list_op.as_sdn = type != NULL;
    if (type == NULL && !list_op.whole)
        add_pools(&list_op);
    if (type == NULL || strcmp(type, "vm") == 0)
        add_guests(&list_op);
    if (type == NULL || strcmp(type, "node") == 0)
        add_nodes(&list_op);
    if (type == NULL || strcmp(type, "storage") == 0)
        add_storages(&list_op);
    if (type != NULL ? strcmp(type, "sdn") == 0 : !list_op.whole)
        add_networks(&list_op);
    (void)atl_request_reply(request, &list_op.reply.base);
}

static void handle_notes(struct config_service *config, struct atl_request *request,
                         const Atoll__Cluster__V1__SearchNotesRequest *params)
{
    constexpr int DEFAULT_LIMIT = 50;
    const struct config_status *status = config_view_status(config->view);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    (void)atl_request_reply(request, &config_notes_search(status, &subject, params->search,
                                                          params->has_limit ? params->limit : DEFAULT_LIMIT,
                                                          atl_request_arena(request))
                                          ->base);
}

/* --- /nodes, /cluster/status, /cluster/tasks, /cluster/nextid
 * ----------------------------------------------- */

static Atoll__Cluster__V1__NodesRow *node_row(struct config_node_row *node, bool full,
                                              struct atl_arena *arena)
{
    auto row = pb_cluster_nodes_row_new(arena);
    row->node = node->row.node;
    row->id = node->row.id;
    row->type = node->row.type;
    row->status = node->row.status;
    row->level = node->row.level;
    if (node->fingerprint[0] != '\0')
        row->ssl_fingerprint = node->fingerprint;
    if (!full)
        return row;
    row->has_cpu = node->row.has_cpu;
    row->cpu = node->row.cpu;
    row->has_maxcpu = node->row.has_maxcpu;
    row->maxcpu = (int64_t)node->row.maxcpu;
    row->has_mem = node->row.has_mem;
    row->mem = node->row.mem;
    row->has_maxmem = node->row.has_maxmem;
    row->maxmem = node->row.maxmem;
    row->has_disk = node->row.has_disk;
    row->disk = node->row.disk;
    row->has_maxdisk = node->row.has_maxdisk;
    row->maxdisk = node->row.maxdisk;
    row->has_uptime = node->row.has_uptime;
    row->uptime = node->row.uptime;
    return row;
}

static void handle_nodes(struct config_service *config, struct atl_request *request,
                         const Atoll__Cluster__V1__ListNodesRequest *)
{
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    struct atl_arena *arena = atl_request_arena(request);
    atl_privs audit = atl_priv_from_text("Sys.Audit");
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    auto reply = pb_cluster_list_nodes_reply();
    reply.entry = atl_arena_array(arena, Atoll__Cluster__V1__NodesRow *, count + 1);
    for (size_t i = 0; i < count; i++)
        reply.entry[reply.n_entry++] =
            node_row(nodes[i], atl_subject_may(&subject, nodes[i]->acl_path, audit, 0), arena);
    (void)atl_request_reply(request, &reply.base);
}

/* Adds the age of the data, the store's size and alarms, and the phase of the secret rotation. */
static void fill_health(struct config_service *config, Atoll__Cluster__V1__StatusRow *row,
                        struct atl_arena *arena)
{
    struct config_store_health health;
    config_store_health(config->store, &health);
    pb_cluster_status_row_set_writable(row, health.writable);
    pb_cluster_status_row_set_store_used(row, health.backend.used_bytes);
    pb_cluster_status_row_set_store_size(row, health.backend.quota_bytes);
    row->has_age = health.age_ms > 0;
    row->age = health.age_ms / 1000;
    if (health.backend.no_space)
        pb_cluster_status_row_set_alarm(row, health.backend.corrupt ? "no-space,corrupt" : "no-space");
    else if (health.backend.corrupt)
        pb_cluster_status_row_set_alarm(row, "corrupt");
    row->secrets = atl_arena_strdup(arena, config_cluster_secrets(config->cluster));
}

/* The cluster itself and its configured nodes, as corosync sees them. */
static void add_members(struct config_service *config, struct atl_arena *arena,
                        Atoll__Cluster__V1__GetStatusReply *reply)
{
    const struct atl_membership *now = config_cluster_membership(config->cluster);
    auto row = pb_cluster_status_row_new(arena);
    pb_cluster_status_row_set_id(row, "cluster");
    pb_cluster_status_row_set_type(row, "cluster");
    row->name = atl_arena_strdup(arena, now->cluster_name);
    pb_cluster_status_row_set_nodes(row, (int64_t)now->count);
    pb_cluster_status_row_set_quorate(row, now->quorate);
    pb_cluster_status_row_set_version(row, (int64_t)now->config_version);
    pb_cluster_status_row_set_votes(row, now->total_votes);
    pb_cluster_status_row_set_expected_votes(row, now->expected_votes);
    pb_cluster_status_row_set_needed_votes(row, now->needed_votes);
    pb_cluster_status_row_set_format(row, config_format_of(config_store_tree(config->store)));
    row->witness = config_cluster_witness(config->cluster, arena);
    row->has_witness_votes = row->witness != NULL;
    row->witness_votes = now->qdevice_votes > 0;
    fill_health(config, row, arena);
    reply->entry[reply->n_entry++] = row;
    for (size_t i = 0; i < now->count; i++) {
        const struct atl_member *member = &now->members[i];
        row = pb_cluster_status_row_new(arena);
        row->id = atl_arena_format(arena, "node/%s", member->name);
        pb_cluster_status_row_set_type(row, "node");
        row->name = atl_arena_strdup(arena, member->name);
        pb_cluster_status_row_set_level(row, protobuf_c_empty_string);
        row->ip = atl_arena_strdup(arena, member->links[0]);
        pb_cluster_status_row_set_nodeid(row, member->id);
        pb_cluster_status_row_set_votes(row, member->votes);
        pb_cluster_status_row_set_local(row, member->self);
        pb_cluster_status_row_set_online(row, member->self || member->online);
        reply->entry[reply->n_entry++] = row;
    }
}

static void handle_status(struct config_service *config, struct atl_request *request,
                          const Atoll__Cluster__V1__GetStatusRequest *)
{
    config_view_warn(config->view, request);
    struct atl_arena *arena = atl_request_arena(request);
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    auto reply = pb_cluster_get_status_reply();
    const struct atl_membership *now = config_cluster_membership(config->cluster);
    if (now != NULL) {
        reply.entry = atl_arena_array(arena, Atoll__Cluster__V1__StatusRow *, now->count + 1);
        add_members(config, arena, &reply);
        if (reply.entry[0]->format < ATL_STORED_FORMAT)
            atl_request_warn(request,
                             "the upgrade is not complete: new features and defaults wait until all nodes "
                             "run release " ATL_STORED_FORMAT_RELEASE " and are online");
        config_view_backup_jobs(config, &reply, arena);
        (void)atl_request_reply(request, &reply.base);
        return;
    }
    reply.entry = atl_arena_array(arena, Atoll__Cluster__V1__StatusRow *, count + 1);
    for (size_t i = 0; i < count; i++) {
        auto row = pb_cluster_status_row_new(arena);
        row->id = nodes[i]->row.id;
        row->type = nodes[i]->row.type;
        row->name = nodes[i]->name;
        row->level = nodes[i]->row.level;
        row->ip = nodes[i]->ip[0] != '\0' ? nodes[i]->ip : NULL;
        pb_cluster_status_row_set_nodeid(row, 0); /* only cluster members have node ids */
        pb_cluster_status_row_set_local(row, strcmp(nodes[i]->name, config->program->node) == 0);
        char address[CONFIG_ADDRESS_SIZE];
        bool for_user = atl_request_principal(request)->user != NULL; /* services poll, and need no address */
        if (row->ip == NULL && row->local && for_user && config_address_own(address))
            row->ip = atl_arena_strdup(arena, address);
        pb_cluster_status_row_set_online(row, row->local || nodes[i]->online);
        reply.entry[reply.n_entry++] = row;
    }
    config_view_backup_jobs(config, &reply, arena);
    (void)atl_request_reply(request, &reply.base);
}

static void handle_warnings(struct config_service *config, struct atl_request *request,
                            const Atoll__Cluster__V1__ListWarningsRequest *)
{
    (void)atl_request_reply(request, &config_warnings_collect(config_store_tree(config->store),
                                                              config_view_status(config->view),
                                                              atl_request_arena(request))
                                          ->base);
}

static void handle_tasks(struct config_service *config, struct atl_request *request,
                         const Atoll__Cluster__V1__ListTasksRequest *)
{
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    bool all = atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Audit"), 0);
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(config_view_status(config->view), &count);
    auto reply = pb_cluster_list_tasks_reply();
    reply.entry = atl_arena_array(atl_request_arena(request), Atoll__Cluster__V1__TasksRow *, count + 1);
    const char *self = subject.token ?: subject.user;
    for (size_t i = 0; i < count; i++)
        if (all || atl_upid_owned_by(tasks[i]->owner, self))
            reply.entry[reply.n_entry++] = &tasks[i]->row;
    (void)atl_request_reply(request, &reply.base);
}

struct next_id_op { /* lives as long as the request */
    struct config_service *config;
    struct atl_request *request;
    struct atl_list taken; /* ids with volumes or backups */
    uint32_t searched;     /* the id of the last search; 0: all ids */
    unsigned int searches;
};

static void choose_id(struct next_id_op *op);

/* Without an answer, the records of retired ids decide. The creation searches again. */
static void on_ids_found(const struct atl_reply *reply, void *user)
{
    struct next_id_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Storage__V1__ListIdsReply *found = (const void *)reply->output;
    for (size_t i = 0; reply->code == ATL_OK && i < found->n_remnant; i++)
        atl_list_append(&op->taken, atl_arena_format(arena, "%" PRIu32, found->remnant[i]->vmid), arena);
    atl_list_sort(&op->taken);
    choose_id(op);
}

/* The search for one id is cheap, and usually finds nothing. Only otherwise it asks for all ids. */
static void choose_id(struct next_id_op *op)
{
    constexpr int SEARCH_MS = 1200;
    auto reply = pb_cluster_get_next_id_reply();
    struct atl_error error = {0};
    if (config_next_id_except(config_store_tree(op->config->store), &op->taken, &reply.vmid, &error) !=
        ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    if (op->searches > 0 && (op->searched == 0 || op->searched == reply.vmid)) {
        reply.has_vmid = 1;
        (void)atl_request_reply(op->request, &reply.base);
        return;
    }
    op->searched = op->searches++ == 0 ? reply.vmid : 0;
    auto search = pb_storage_find_remains_request();
    pb_storage_find_remains_request_set_vmid(&search, op->searched);
    pb_storage_find_remains_request_set_wait_ms(&search, SEARCH_MS);
    (void)atl_bus_call(op->config->bus, &atl_rpc_storage_v1_Remains_SearchIds, &search.base,
                       &(const struct atl_call_options){.deadline = ATL_MS * SEARCH_MS * 3 / 2}, on_ids_found,
                       op);
}

static enum atl_code handle_next_id(struct config_service *config, struct atl_request *request,
                                    const Atoll__Cluster__V1__GetNextIdRequest *params, struct atl_error *err)
{
    if (!params->has_vmid || params->vmid == 0) {
        const struct next_id_op op = {.config = config,
                                      .request = request,
                                      .taken = atl_list_from_text(params->skip, atl_request_arena(request))};
        choose_id(atl_arena_copy(atl_request_arena(request), &op, sizeof op));
        return ATL_OK;
    }
    auto reply = pb_cluster_get_next_id_reply();
    enum atl_code code = config_next_id(config_store_tree(config->store), params->vmid, &reply.vmid, err);
    if (code == ATL_E_EXISTS) /* this endpoint reports it as a parameter error (400) */
        code =
            atl_fail(err, ATL_E_INVALID, "vmid", ATL_CODED("id-used", "VM %u already exists"), params->vmid);
    if (code != ATL_OK)
        return code;
    reply.has_vmid = 1;
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(cluster_v1_Cluster, struct config_service, .GetVersion = handle_version,
             .ListNodes = handle_nodes, .ListResources = handle_resources, .SearchNotes = handle_notes,
             .GetNextId_try = handle_next_id, .GetStatus = handle_status, .ListTasks = handle_tasks);

ATL_HANDLERS(cluster_v1_Warnings, struct config_service, .ListWarnings = handle_warnings);

void config_serve_cluster(struct config_service *config)
{
    ATL_SERVE(config->bus, cluster_v1_Cluster, config);
    ATL_SERVE(config->bus, cluster_v1_Warnings, config);
}
