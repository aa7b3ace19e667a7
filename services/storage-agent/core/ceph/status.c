/* The status and the metadata of the whole cluster; see views.h. */
#include <string.h>

#include "core/ceph/views.h"

static void put(json_object *object, const char *key, json_object *value)
{
    (void)json_object_object_add(object, key, value);
}

Atoll__Ceph__V1__Json *storage_ceph_answer_json(const struct storage_ceph_facts *facts, json_object *object)
{
    Atoll__Ceph__V1__Json *answer = pb_ceph_json_new(facts->arena);
    answer->data = storage_ceph_json(facts, object);
    atl_json_free(&object);
    return answer;
}

static void merge(json_object *to, json_object *from)
{
    if (!json_object_is_type(from, json_type_object))
        return;
    json_object_object_foreach(from, key, value) put(to, key, json_object_get(value));
}

static json_object *merged(json_object *first, json_object *second)
{
    json_object *object = json_object_new_object();
    merge(object, first);
    merge(object, second);
    return object;
}

/* The modules of the managers would be 98 % of the answer. */
static void drop_modules(json_object *manager)
{
    if (json_object_is_type(manager, json_type_object))
        json_object_object_del(manager, "available_modules");
}

void *storage_ceph_view_status(const struct storage_ceph_facts *facts, const void *input,
                               struct atl_error *err)
{
    (void)input;
    (void)err;
    json_object *status = merged(facts->reports[CEPH_STATUS], NULL);
    json_object *managers = merged(atl_json_get(status, "mgrmap"), facts->reports[CEPH_MGR_MAP]);
    drop_modules(managers);
    for (size_t i = 0; i < atl_json_length(atl_json_get(managers, "standbys")); i++)
        drop_modules(atl_json_item(managers, "standbys", i));
    put(status, "mgrmap", managers);
    put(status, "monmap", merged(atl_json_get(status, "monmap"), facts->reports[CEPH_MON_MAP]));
    put(status, "health", json_object_get(facts->reports[CEPH_HEALTH]));
    return storage_ceph_answer_json(facts, status);
}

/* --- metadata --- */

/* Ceph writes all numbers as strings. */
static json_object *describe_daemon(json_object *metadata)
{
    json_object *daemon = merged(metadata, NULL);
    put(daemon, "mem_swap_kb", json_object_new_int64(atl_json_number(metadata, "mem_swap_kb")));
    put(daemon, "mem_total_kb", json_object_new_int64(atl_json_number(metadata, "mem_total_kb")));
    return daemon;
}

static json_object *describe_daemons(const struct storage_ceph_facts *facts, json_object *list)
{
    json_object *daemons = json_object_new_object();
    for (size_t i = 0; i < atl_json_length(list); i++) {
        json_object *item = atl_json_at(list, i);
        put(daemons,
            atl_arena_format(facts->arena, "%s@%s", atl_json_text(item, "name"),
                             atl_json_text(item, "hostname")),
            describe_daemon(item));
    }
    return daemons;
}

static json_object *describe_node(const struct storage_ceph_facts *facts, const Atoll__Ceph__V1__Host *host)
{
    json_object *node = json_object_new_object();
    json_object *version = json_object_new_object();
    json_object *parts = json_object_new_array();
    for (char *rest = atl_arena_strdup(facts->arena, host->version); rest != NULL;)
        (void)json_object_array_add(parts, json_object_new_string(strsep(&rest, ".")));
    put(version, "str", json_object_new_string(host->version));
    put(version, "parts", parts);
    put(node, "version", version);
    put(node, "buildcommit", json_object_new_string(host->commit ?: ""));
    return node;
}

void *storage_ceph_view_metadata(const struct storage_ceph_facts *facts, const void *input,
                                 struct atl_error *err)
{
    const Atoll__Ceph__V1__MetadataRequest *request = input;
    json_object *answer = json_object_new_object();
    json_object *nodes = json_object_new_object();
    (void)err;
    for (size_t i = 0; i < facts->host_count; i++)
        if (facts->hosts[i]->version != NULL)
            put(nodes, facts->hosts[i]->node, describe_node(facts, facts->hosts[i]));
    put(answer, "node", nodes);
    if (request->scope != NULL && strcmp(request->scope, "versions") == 0)
        return storage_ceph_answer_json(facts, answer);
    json_object *osds = json_object_new_array();
    for (size_t i = 0; i < atl_json_length(facts->reports[CEPH_OSD_METADATA]); i++)
        (void)json_object_array_add(osds, describe_daemon(atl_json_at(facts->reports[CEPH_OSD_METADATA], i)));
    put(answer, "osd", osds);
    put(answer, "mon", describe_daemons(facts, facts->reports[CEPH_MON_METADATA]));
    put(answer, "mgr", describe_daemons(facts, facts->reports[CEPH_MGR_METADATA]));
    put(answer, "mds", describe_daemons(facts, facts->reports[CEPH_MDS_METADATA]));
    return storage_ceph_answer_json(facts, answer);
}

/* --- the overview --- */

static uint64_t figure(json_object *object, const char *key)
{
    const int64_t number = atl_json_number(object, key);
    return number > 0 ? (uint64_t)number : 0;
}

static void add_figures(const struct storage_ceph_facts *facts, Atoll__Ceph__V1__Overview *view)
{
    json_object *osds = storage_ceph_fact(facts, CEPH_STATUS, "osdmap");
    json_object *pgs = storage_ceph_fact(facts, CEPH_STATUS, "pgmap");
    const double moving = atl_json_real(pgs, "degraded_ratio") + atl_json_real(pgs, "misplaced_ratio");
    pb_ceph_overview_set_monitors(view,
                                  (uint32_t)atl_json_length(storage_ceph_fact(facts, CEPH_MON_MAP, "mons")));
    pb_ceph_overview_set_quorum(view,
                                (uint32_t)atl_json_length(storage_ceph_fact(facts, CEPH_STATUS, "quorum")));
    pb_ceph_overview_set_osds(view, (uint32_t)figure(osds, "num_osds"));
    pb_ceph_overview_set_osds_up(view, (uint32_t)figure(osds, "num_up_osds"));
    pb_ceph_overview_set_osds_in(view, (uint32_t)figure(osds, "num_in_osds"));
    pb_ceph_overview_set_pools(view, (uint32_t)figure(pgs, "num_pools"));
    pb_ceph_overview_set_pgs(view, (uint32_t)figure(pgs, "num_pgs"));
    pb_ceph_overview_set_pgs_clean(
        view, view->pgs - storage_ceph_count_pgs(facts, STORAGE_CEPH_PGS_DEGRADED ",remapped"));
    pb_ceph_overview_set_total(view, figure(pgs, "bytes_total"));
    pb_ceph_overview_set_used(view, figure(pgs, "bytes_used"));
    pb_ceph_overview_set_read_rate(view, figure(pgs, "read_bytes_sec"));
    pb_ceph_overview_set_write_rate(view, figure(pgs, "write_bytes_sec"));
    pb_ceph_overview_set_reads(view, figure(pgs, "read_op_per_sec"));
    pb_ceph_overview_set_writes(view, figure(pgs, "write_op_per_sec"));
    pb_ceph_overview_set_recovery_rate(view, figure(pgs, "recovering_bytes_per_sec"));
    pb_ceph_overview_set_in_place(view, moving < 1 ? 1 - moving : 0);
}

void *storage_ceph_view_overview(const struct storage_ceph_facts *facts, const void *input,
                                 struct atl_error *err)
{
    Atoll__Ceph__V1__Overview *view = pb_ceph_overview_new(facts->arena);
    const Atoll__Ceph__V1__Findings *findings = storage_ceph_view_health(facts, input, err);
    view->findings = findings->entry;
    view->n_findings = findings->n_entry;
    if (facts->conf == NULL || facts->failure != NULL) {
        const bool has_monitor =
            storage_ceph_conf_get(facts->conf, "global", "mon_host", facts->arena) != NULL;
        pb_ceph_overview_set_health(view, has_monitor ? "unreachable" : "absent");
        return view;
    }
    view->health = storage_ceph_copy(facts, facts->reports[CEPH_HEALTH], "status");
    view->manager = atl_json_trimmed(facts->reports[CEPH_MGR_MAP], "active_name", facts->arena);
    add_figures(facts, view);
    const Atoll__Ceph__V1__OsdList *osds = storage_ceph_list_osds(facts);
    for (size_t i = 0; i < osds->n_entry; i++)
        if (osds->entry[i]->percent_used / 100 > view->fullest_share) {
            view->fullest = osds->entry[i]->name;
            pb_ceph_overview_set_fullest_share(view, osds->entry[i]->percent_used / 100);
        }
    return view;
}
