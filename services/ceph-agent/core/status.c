/* Shows the status and the metadata of the whole cluster. */
#include <string.h>

#include "core/views.h"

static void put(json_object *object, const char *key, json_object *value)
{
    (void)json_object_object_add(object, key, value);
}

Atoll__Ceph__V1__Json *ceph_answer_json(const struct ceph_state *state, json_object *object)
{
    auto answer = pb_ceph_json_new(state->arena);
    answer->data = ceph_json(state, object);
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

/* Removes a manager's list of modules. These lists would be 98 % of the answer. */
static void drop_modules(json_object *manager)
{
    if (json_object_is_type(manager, json_type_object))
        json_object_object_del(manager, "available_modules");
}

void *ceph_view_status(const struct ceph_state *state, const void *, struct atl_error *)
{
    json_object *status = merged(state->reports[CEPH_STATUS], NULL);
    json_object *managers = merged(atl_json_get(status, "mgrmap"), state->reports[CEPH_MGR_MAP]);
    drop_modules(managers);
    for (size_t i = 0; i < atl_json_length(atl_json_get(managers, "standbys")); i++)
        drop_modules(atl_json_item(managers, "standbys", i));
    put(status, "mgrmap", managers);
    put(status, "monmap", merged(atl_json_get(status, "monmap"), state->reports[CEPH_MON_MAP]));
    put(status, "health", json_object_get(state->reports[CEPH_HEALTH]));
    return ceph_answer_json(state, status);
}

/* --- metadata --- */

/* Copies a daemon's metadata, with the memory sizes as numbers. Ceph writes all numbers as strings. */
static json_object *describe_daemon(json_object *metadata)
{
    json_object *daemon = merged(metadata, NULL);
    put(daemon, "mem_swap_kb", json_object_new_int64(atl_json_number(metadata, "mem_swap_kb")));
    put(daemon, "mem_total_kb", json_object_new_int64(atl_json_number(metadata, "mem_total_kb")));
    return daemon;
}

static json_object *describe_daemons(const struct ceph_state *state, json_object *list)
{
    json_object *daemons = json_object_new_object();
    for (size_t i = 0; i < atl_json_length(list); i++) {
        json_object *item = atl_json_at(list, i);
        put(daemons,
            atl_arena_format(state->arena, "%s@%s", atl_json_text(item, "name"),
                             atl_json_text(item, "hostname")),
            describe_daemon(item));
    }
    return daemons;
}

static json_object *describe_node(const struct ceph_state *state, const Atoll__Ceph__V1__Host *host)
{
    json_object *node = json_object_new_object();
    json_object *version = json_object_new_object();
    json_object *parts = json_object_new_array();
    for (char *rest = atl_arena_strdup(state->arena, host->version); rest != NULL;)
        (void)json_object_array_add(parts, json_object_new_string(strsep(&rest, ".")));
    put(version, "str", json_object_new_string(host->version));
    put(version, "parts", parts);
    put(node, "version", version);
    put(node, "buildcommit", json_object_new_string(host->commit ?: ""));
    return node;
}

void *ceph_view_metadata(const struct ceph_state *state, const void *input, struct atl_error *)
{
    const Atoll__Ceph__V1__MetadataRequest *request = input;
    json_object *answer = json_object_new_object();
    json_object *nodes = json_object_new_object();
    for (size_t i = 0; i < state->host_count; i++)
        if (state->hosts[i]->version != NULL)
            put(nodes, state->hosts[i]->node, describe_node(state, state->hosts[i]));

    put(answer, "node", nodes);
    if (request->scope != NULL && strcmp(request->scope, "versions") == 0)
        return ceph_answer_json(state, answer);

    json_object *osds = json_object_new_array();
    for (size_t i = 0; i < atl_json_length(state->reports[CEPH_OSD_METADATA]); i++)
        (void)json_object_array_add(osds, describe_daemon(atl_json_at(state->reports[CEPH_OSD_METADATA], i)));
    put(answer, "osd", osds);
    put(answer, "mon", describe_daemons(state, state->reports[CEPH_MON_METADATA]));
    put(answer, "mgr", describe_daemons(state, state->reports[CEPH_MGR_METADATA]));
    put(answer, "mds", describe_daemons(state, state->reports[CEPH_MDS_METADATA]));
    return ceph_answer_json(state, answer);
}

/* --- the overview --- */

static uint64_t figure(json_object *object, const char *key)
{
    const int64_t number = atl_json_number(object, key);
    return number > 0 ? (uint64_t)number : 0;
}

static void add_figures(const struct ceph_state *state, Atoll__Ceph__V1__Overview *view)
{
    json_object *osds = ceph_state_get(state, CEPH_STATUS, "osdmap");
    json_object *pgs = ceph_state_get(state, CEPH_STATUS, "pgmap");
    const double moving = atl_json_real(pgs, "degraded_ratio") + atl_json_real(pgs, "misplaced_ratio");
    pb_ceph_overview_set_monitors(view,
                                  (uint32_t)atl_json_length(ceph_state_get(state, CEPH_MON_MAP, "mons")));
    pb_ceph_overview_set_quorum(view,
                                (uint32_t)atl_json_length(ceph_state_get(state, CEPH_STATUS, "quorum")));
    pb_ceph_overview_set_osds(view, (uint32_t)figure(osds, "num_osds"));
    pb_ceph_overview_set_osds_up(view, (uint32_t)figure(osds, "num_up_osds"));
    pb_ceph_overview_set_osds_in(view, (uint32_t)figure(osds, "num_in_osds"));
    pb_ceph_overview_set_pools(view, (uint32_t)figure(pgs, "num_pools"));
    pb_ceph_overview_set_pgs(view, (uint32_t)figure(pgs, "num_pgs"));
    pb_ceph_overview_set_pgs_clean(view, view->pgs - ceph_count_pgs(state, CEPH_PGS_DEGRADED ",remapped"));
    pb_ceph_overview_set_total(view, figure(pgs, "bytes_total"));
    pb_ceph_overview_set_used(view, figure(pgs, "bytes_used"));
    pb_ceph_overview_set_read_rate(view, figure(pgs, "read_bytes_sec"));
    pb_ceph_overview_set_write_rate(view, figure(pgs, "write_bytes_sec"));
    pb_ceph_overview_set_reads(view, figure(pgs, "read_op_per_sec"));
    pb_ceph_overview_set_writes(view, figure(pgs, "write_op_per_sec"));
    pb_ceph_overview_set_recovery_rate(view, figure(pgs, "recovering_bytes_per_sec"));
    pb_ceph_overview_set_in_place(view, moving < 1 ? 1 - moving : 0);
}

void *ceph_view_overview(const struct ceph_state *state, const void *input, struct atl_error *err)
{
    auto view = pb_ceph_overview_new(state->arena);
    const Atoll__Ceph__V1__Findings *findings = ceph_view_health(state, input, err);
    view->findings = findings->entry;
    view->n_findings = findings->n_entry;
    if (state->conf == NULL || state->failure != NULL) {
        const bool has_monitor = ceph_conf_get(state->conf, "global", "mon_host", state->arena) != NULL;
        pb_ceph_overview_set_health(view, has_monitor ? "unreachable" : "absent");
        return view;
    }

    view->health = ceph_copy(state, state->reports[CEPH_HEALTH], "status");
    view->manager = atl_json_trimmed(state->reports[CEPH_MGR_MAP], "active_name", state->arena);
    add_figures(state, view);
    const Atoll__Ceph__V1__OsdList *osds = ceph_list_osds(state);
    for (size_t i = 0; i < osds->n_entry; i++)
        if (osds->entry[i]->percent_used / 100 > view->fullest_share) {
            view->fullest = osds->entry[i]->name;
            pb_ceph_overview_set_fullest_share(view, osds->entry[i]->percent_used / 100);
        }
    return view;
}
