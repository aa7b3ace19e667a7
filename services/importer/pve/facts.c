/* Lists what the nodes of this cluster have, for the planner. */
#include <glob.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/hardware/v1/hardware.msg.h"
#include "atoll/network/v1/network.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pve/worker.h"

#define LINKS "/sys/class/net/"

static void add_name(struct importer_worker *worker, struct atl_list *names, const char *name)
{
    atl_list_append(names, name ?: "", &worker->arena);
}

enum atl_code importer_worker_list_nodes(struct importer_worker *worker, struct atl_list *names,
                                         struct atl_error *err)
{
    const Atoll__Cluster__V1__ListNodesReply *rows = NULL;
    const Atoll__Cluster__V1__ListNodesRequest request = pb_cluster_list_nodes_request();
    ATL_TRY(importer_worker_go_on(worker, err));
    ATL_TRY(ATL_CALL(&worker->here.client, cluster_v1_Cluster_ListNodes, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->node);
    return ATL_OK;
}

static enum atl_code list_cpus(struct importer_worker *worker, const struct importer_fact_query *query,
                               struct atl_list *names, struct atl_error *err)
{
    const Atoll__Hardware__V1__CpusReply *rows = NULL;
    auto request = pb_hardware_arch_request();
    pb_hardware_arch_request_set_node(&request, query->node);
    ATL_TRY(ATL_CALL(&worker->here.client, hardware_v1_Hardware_ListCpus, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->name);
    return ATL_OK;
}

static enum atl_code list_machines(struct importer_worker *worker, const struct importer_fact_query *query,
                                   struct atl_list *names, struct atl_error *err)
{
    const Atoll__Hardware__V1__MachinesReply *rows = NULL;
    auto request = pb_hardware_arch_request();
    pb_hardware_arch_request_set_node(&request, query->node);
    ATL_TRY(ATL_CALL(&worker->here.client, hardware_v1_Hardware_ListMachines, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->id);
    return ATL_OK;
}

/* Adds the bridges that this node's kernel has. The interfaces file lacks those of other network managers. */
static void add_own_bridges(struct importer_worker *worker, struct atl_list *names)
{
    glob_t found = {0};
    if (glob(LINKS "*/bridge", 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *name = found.gl_pathv[i] + strlen(LINKS);
        atl_list_append(names, atl_arena_strndup(&worker->arena, name, strcspn(name, "/")), &worker->arena);
    }
    globfree(&found);
}

static enum atl_code list_bridges(struct importer_worker *worker, const struct importer_fact_query *query,
                                  struct atl_list *names, struct atl_error *err)
{
    const Atoll__Network__V1__ListReply *rows = NULL;
    auto request = pb_network_list_request();
    pb_network_list_request_set_node(&request, query->node);
    pb_network_list_request_set_type(&request, "any_bridge");
    if (strcmp(query->node, atl_task_node(worker->task)) == 0)
        add_own_bridges(worker, names);
    ATL_TRY(ATL_CALL(&worker->here.client, network_v1_Network_List, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->iface);
    return ATL_OK;
}

/* Leaves out the stores in a bucket, which take no backups. */
static enum atl_code list_stores(struct importer_worker *worker, const struct importer_fact_query *query,
                                 struct atl_list *names, struct atl_error *err)
{
    const Atoll__Datastore__V1__ListReply *rows = NULL;
    auto request = pb_datastore_node_request();
    pb_datastore_node_request_set_node(&request, query->node);
    ATL_TRY(ATL_CALL(&worker->here.client, datastore_v1_Datastores_List, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        if (rows->entry[i]->location == NULL || rows->entry[i]->location->backend == NULL)
            add_name(worker, names, rows->entry[i]->store);
    return ATL_OK;
}

static enum atl_code list_storages(struct importer_worker *worker, const struct importer_fact_query *query,
                                   struct atl_list *names, struct atl_error *err)
{
    const Atoll__Storage__V1__ListOnNodeReply *rows = NULL;
    auto request = pb_storage_list_on_node_request();
    pb_storage_list_on_node_request_set_node(&request, query->node);
    pb_storage_list_on_node_request_set_content(&request, query->of);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    ATL_TRY(ATL_CALL(&worker->here.client, storage_v1_Storage_ListOnNode, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->storage);
    return ATL_OK;
}

static enum atl_code list_volumes(struct importer_worker *worker, const struct importer_fact_query *query,
                                  struct atl_list *names, struct atl_error *err)
{
    const Atoll__Storage__V1__ListContentReply *rows = NULL;
    auto request = pb_storage_list_content_request();
    pb_storage_list_content_request_set_node(&request, query->node);
    pb_storage_list_content_request_set_storage(&request, query->of);
    ATL_TRY(ATL_CALL(&worker->here.client, storage_v1_Storage_ListContent, &request, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_name(worker, names, rows->entry[i]->volid);
    return ATL_OK;
}

enum atl_code importer_worker_list_fact(void *user, const struct importer_fact_query *query,
                                        struct atl_list *names, struct atl_error *err)
{
    static typeof(list_cpus) *const listers[] = {
        [IMPORTER_CPUS] = list_cpus,         [IMPORTER_MACHINES] = list_machines,
        [IMPORTER_BRIDGES] = list_bridges,   [IMPORTER_STORES] = list_stores,
        [IMPORTER_STORAGES] = list_storages, [IMPORTER_VOLUMES] = list_volumes};
    ATL_TRY(importer_worker_go_on(user, err));
    return listers[query->fact](user, query, names, err);
}
