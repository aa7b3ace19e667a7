/* Lists pools, rules and file systems. */
#include <string.h>

#include "core/views.h"

constexpr int ERASURE = 3; /* the type of a pool or a rule */

static json_object *find_by_id(json_object *list, const char *key, json_object *id)
{
    return id != NULL ? atl_json_find(list, key, json_object_get_string(id)) : NULL;
}

static json_object *usage_of(const struct ceph_state *state, json_object *pool)
{
    json_object *pools = ceph_state_get(state, CEPH_POOL_USAGE, "pools");
    return atl_json_get(find_by_id(pools, "id", atl_json_get(pool, "pool")), "stats");
}

static Atoll__Ceph__V1__Pool *describe(const struct ceph_state *state, json_object *pool)
{
    auto row = pb_ceph_pool_new(state->arena);
    json_object *options = atl_json_get(pool, "options");
    json_object *usage = usage_of(state, pool);
    json_object *scaler =
        atl_json_find(state->reports[CEPH_AUTOSCALER], "pool_name", atl_json_text(pool, "pool_name"));
    json_object *rule = find_by_id(state->reports[CEPH_RULES], "rule_id", atl_json_get(pool, "crush_rule"));
    row->pool_name = ceph_copy(state, pool, "pool_name");
    row->pg_autoscale_mode = ceph_copy(state, pool, "pg_autoscale_mode");
    row->crush_rule_name = ceph_copy(state, rule, "rule_name");
    row->application_metadata = ceph_json(state, atl_json_get(pool, "application_metadata"));
    row->autoscale_status = ceph_json(state, scaler);
    pb_ceph_pool_set_pool(row, (uint32_t)atl_json_number(pool, "pool"));
    pb_ceph_pool_set_type(row, atl_json_number(pool, "type") == ERASURE ? "erasure" : "replicated");
    pb_ceph_pool_set_size(row, (uint32_t)atl_json_number(pool, "size"));
    pb_ceph_pool_set_min_size(row, (uint32_t)atl_json_number(pool, "min_size"));
    pb_ceph_pool_set_pg_num(row, (uint32_t)atl_json_number(pool, "pg_num"));
    pb_ceph_pool_set_crush_rule(row, (uint32_t)atl_json_number(pool, "crush_rule"));
    pb_ceph_pool_set_bytes_used(row, (uint64_t)atl_json_number(usage, "bytes_used"));
    pb_ceph_pool_set_percent_used(row, atl_json_real(usage, "percent_used"));
    pb_ceph_pool_set_avail(row, (uint64_t)atl_json_number(usage, "max_avail"));
    if (scaler != NULL)
        pb_ceph_pool_set_pg_num_final(row, (uint32_t)atl_json_number(scaler, "pg_num_final"));
    if (atl_json_get(options, "pg_num_min") != NULL)
        pb_ceph_pool_set_pg_num_min(row, (uint32_t)atl_json_number(options, "pg_num_min"));
    if (atl_json_get(options, "target_size_bytes") != NULL)
        pb_ceph_pool_set_target_size(row, (uint64_t)atl_json_number(options, "target_size_bytes"));
    if (atl_json_get(options, "target_size_ratio") != NULL)
        pb_ceph_pool_set_target_size_ratio(row, atl_json_real(options, "target_size_ratio"));
    return row;
}

void *ceph_view_pools(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto list = pb_ceph_pool_list_new(state->arena);
    json_object *pools = ceph_state_get(state, CEPH_OSD_MAP, "pools");
    for (size_t i = 0, capacity = 0; i < atl_json_length(pools); i++)
        pb_ceph_pool_list_add_entry(list, state->arena, &capacity, describe(state, atl_json_at(pools, i)));
    return list;
}

static Atoll__Ceph__V1__PoolSettings *settings_of(const Atoll__Ceph__V1__Pool *row, struct atl_arena *arena)
{
    auto settings = pb_ceph_pool_settings_new(arena);
    pb_ceph_pool_settings_set_size(settings, row->size);
    pb_ceph_pool_settings_set_min_size(settings, row->min_size);
    pb_ceph_pool_settings_set_pg_num(settings, row->pg_num);
    settings->pg_autoscale_mode = row->pg_autoscale_mode;
    settings->crush_rule = row->crush_rule_name;
    settings->target_size = row->has_target_size ? ceph_number(row->target_size, arena) : NULL;
    if (row->has_pg_num_min)
        pb_ceph_pool_settings_set_pg_num_min(settings, row->pg_num_min);
    if (row->has_target_size_ratio)
        pb_ceph_pool_settings_set_target_size_ratio(settings, row->target_size_ratio);
    return settings;
}

static void add_flags(json_object *pool, Atoll__Ceph__V1__PoolStatus *status)
{
    const char *flags = atl_json_text(pool, "flags_names");
    pb_ceph_pool_status_set_fast_read(status, atl_json_number(pool, "fast_read") != 0);
    pb_ceph_pool_status_set_use_gmt_hitset(status, atl_json_number(pool, "use_gmt_hitset") != 0);
    pb_ceph_pool_status_set_hashpspool(status, ceph_has_word(flags, "hashpspool"));
    pb_ceph_pool_status_set_nodeep_scrub(status, ceph_has_word(flags, "nodeep-scrub"));
    pb_ceph_pool_status_set_noscrub(status, ceph_has_word(flags, "noscrub"));
    pb_ceph_pool_status_set_nodelete(status, ceph_has_word(flags, "nodelete"));
    pb_ceph_pool_status_set_nopgchange(status, ceph_has_word(flags, "nopgchange"));
    pb_ceph_pool_status_set_nosizechange(status, ceph_has_word(flags, "nosizechange"));
    pb_ceph_pool_status_set_write_fadvise_dontneed(status, ceph_has_word(flags, "write_fadvise_dontneed"));
}

void *ceph_view_pool(const struct ceph_state *state, const void *input, struct atl_error *err)
{
    const Atoll__Ceph__V1__GetPoolRequest *request = input;
    struct atl_arena *arena = state->arena;
    json_object *pool = ceph_find_pool(state, request->name);
    if (pool == NULL) {
        (void)atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-pool", "pool '%s' does not exist"),
                       request->name);
        return NULL;
    }

    const Atoll__Ceph__V1__Pool *row = describe(state, pool);
    auto status = pb_ceph_pool_status_new(arena);
    json_object *uses = atl_json_member(pool, "application_metadata", json_type_object);
    status->name = row->pool_name;
    status->settings = settings_of(row, arena);
    pb_ceph_pool_status_set_id(status, row->pool);
    pb_ceph_pool_status_set_pgp_num(status, (uint32_t)atl_json_number(pool, "pg_placement_num"));
    add_flags(pool, status);
    for (struct lh_entry *at = uses != NULL ? lh_table_head(json_object_get_object(uses)) : NULL; at != NULL;
         at = lh_entry_next(at))
        pb_ceph_pool_status_add_application_list(status, arena, NULL,
                                                 atl_arena_strdup(arena, lh_entry_k(at)));

    status->settings->application = status->n_application_list > 0 ? status->application_list[0] : NULL;
    status->statistics = request->verbose ? ceph_json(state, usage_of(state, pool)) : NULL;
    status->autoscale_status = request->verbose ? row->autoscale_status : NULL;
    return status;
}

static Atoll__Ceph__V1__Rule *describe_rule(const struct ceph_state *state, json_object *rule)
{
    auto row = pb_ceph_rule_new(state->arena);
    json_object *step = NULL;
    row->name = ceph_copy(state, rule, "rule_name");
    pb_ceph_rule_set_type(row, atl_json_number(rule, "type") == ERASURE ? "erasure" : "replicated");
    for (size_t i = 0; (step = atl_json_item(rule, "steps", i)) != NULL; i++) {
        const char *tilde = strchr(atl_json_text(step, "item_name"), '~');
        if (tilde != NULL)
            pb_ceph_rule_copy_device_class(row, state->arena, tilde + 1);
        if (row->failure_domain == NULL)
            row->failure_domain = atl_json_trimmed(step, "type", state->arena);
    }
    return row;
}

/* True if the item is or contains an OSD of this class. A NULL device_class matches every OSD. */
static bool has_osd(json_object *tree, json_object *item, const char *device_class, unsigned int depth)
{
    constexpr int DEPTH_MAX = 16;
    json_object *id = NULL;
    if (strcmp(atl_json_text(item, "type"), "osd") == 0)
        return device_class == NULL || strcmp(atl_json_text(item, "device_class"), device_class) == 0;
    for (size_t i = 0; depth < DEPTH_MAX && (id = atl_json_item(item, "children", i)) != NULL; i++)
        if (has_osd(tree, find_by_id(tree, "id", id), device_class, depth + 1))
            return true;
    return false;
}

static const char *name_places(const Atoll__Ceph__V1__Rule *rule, struct atl_arena *arena)
{
    const char *osds = rule->device_class != NULL
                           ? atl_arena_format(arena, "OSDs of the class %s", rule->device_class)
                           : "OSDs";
    if (strcmp(rule->failure_domain, "osd") == 0)
        return osds;
    if (strcmp(rule->failure_domain, "host") == 0)
        return atl_arena_format(arena, "nodes with %s", osds);
    return atl_arena_format(arena, "%s buckets with %s", rule->failure_domain, osds);
}

const char *ceph_pool_shortage(const struct ceph_state *state, const char *name)
{
    json_object *pool = ceph_find_pool(state, name);
    json_object *tree = ceph_state_get(state, CEPH_OSD_TREE, "nodes");
    const Atoll__Ceph__V1__Rule *rule = describe_rule(
        state, find_by_id(state->reports[CEPH_RULES], "rule_id", atl_json_get(pool, "crush_rule")));
    const int64_t size = atl_json_number(pool, "size");
    int64_t count = 0;
    for (size_t i = 0; rule->failure_domain != NULL && count < size && i < atl_json_length(tree); i++)
        count += strcmp(atl_json_text(atl_json_at(tree, i), "type"), rule->failure_domain) == 0 &&
                 has_osd(tree, atl_json_at(tree, i), rule->device_class, 0);
    if (rule->failure_domain == NULL || count >= size || (count == 0 && rule->device_class == NULL))
        return NULL;

    return atl_arena_format(
        state->arena, "pool '%s' needs %" PRId64 " %s, and Ceph has %" PRId64 "; until you add more, it %s",
        name, size, name_places(rule, state->arena), count,
        count < atl_json_number(pool, "min_size") ? "cannot store anything" : "lacks redundancy");
}

void *ceph_view_rules(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto list = pb_ceph_rules_new(state->arena);
    json_object *rules = state->reports[CEPH_RULES];
    for (size_t i = 0, capacity = 0; i < atl_json_length(rules); i++)
        pb_ceph_rules_add_entry(list, state->arena, &capacity, describe_rule(state, atl_json_at(rules, i)));
    return list;
}

static Atoll__Ceph__V1__FileSystem *describe_file_system(const struct ceph_state *state, json_object *map)
{
    auto row = pb_ceph_file_system_new(state->arena);
    json_object *pools = ceph_state_get(state, CEPH_OSD_MAP, "pools");
    json_object *id = NULL;
    row->name = ceph_copy(state, map, "fs_name");
    row->metadata_pool =
        ceph_copy(state, find_by_id(pools, "pool", atl_json_get(map, "metadata_pool")), "pool_name");
    pb_ceph_file_system_set_metadata_pool_id(row, (uint32_t)atl_json_number(map, "metadata_pool"));
    for (size_t i = 0; (id = atl_json_item(map, "data_pools", i)) != NULL; i++) {
        pb_ceph_file_system_add_data_pool_ids(row, state->arena, NULL, (uint32_t)json_object_get_int(id));
        pb_ceph_file_system_add_data_pools(row, state->arena, NULL,
                                           ceph_copy(state, find_by_id(pools, "pool", id), "pool_name"));
    }
    pb_ceph_file_system_set_data_pool(row, row->n_data_pools > 0 ? row->data_pools[0] : "");
    return row;
}

void *ceph_view_file_systems(const struct ceph_state *state, const void *, struct atl_error *)
{
    auto list = pb_ceph_file_systems_new(state->arena);
    json_object *all = ceph_state_get(state, CEPH_FS_MAP, "filesystems");
    for (size_t i = 0, capacity = 0; i < atl_json_length(all); i++)
        pb_ceph_file_systems_add_entry(
            list, state->arena, &capacity,
            describe_file_system(state, atl_json_get(atl_json_at(all, i), "mdsmap")));
    return list;
}
