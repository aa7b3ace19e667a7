/* Shows the OSDs as a list, as a tree, and one by one. */
#include <string.h>

#include "atoll/ceph/v1/osd.atl.h"
#include "core/views.h"
#include "pure/codec/codec.h"

/* Each maps the id of an OSD to its part of a report. */
struct indexes {
    json_object *nodes, *hosts, *usage, *latency, *metadata;
};

static void indexes_done(struct indexes *indexes)
{
    json_object **all[] = {&indexes->nodes, &indexes->hosts, &indexes->usage, &indexes->latency,
                           &indexes->metadata};
    for (size_t i = 0; i < ATL_COUNT(all); i++)
        atl_json_free(all[i]);
}

static const char *id_of(json_object *value)
{
    return value != NULL ? json_object_get_string(value) : "";
}

static struct indexes make_indexes(const struct ceph_state *state)
{
    json_object *nodes = ceph_state_get(state, CEPH_OSD_TREE, "nodes");
    json_object *latency =
        atl_json_get(ceph_state_get(state, CEPH_OSD_LATENCY, "osdstats"), "osd_perf_infos");
    const struct indexes indexes = {atl_json_index(nodes, "id"), json_object_new_object(),
                                    atl_json_index(ceph_state_get(state, CEPH_OSD_USAGE, "nodes"), "id"),
                                    atl_json_index(latency, "id"),
                                    atl_json_index(state->reports[CEPH_OSD_METADATA], "id")};
    for (size_t i = 0; i < atl_json_length(nodes); i++) {
        json_object *child = NULL;
        for (size_t k = 0; (child = atl_json_item(atl_json_at(nodes, i), "children", k)) != NULL; k++)
            (void)json_object_object_add(indexes.hosts, id_of(child), json_object_get(atl_json_at(nodes, i)));
    }
    return indexes;
}

static void add_metadata(struct atl_arena *arena, json_object *metadata, Atoll__Ceph__V1__Osd *row)
{
    row->ceph_version = atl_json_trimmed(metadata, "ceph_version", arena);
    row->ceph_version_short = atl_json_trimmed(metadata, "ceph_version_short", arena);
    row->osdtype = atl_json_trimmed(metadata, "osd_objectstore", arena);
    row->blfsdev = atl_json_trimmed(metadata, "bluestore_bdev_dev_node", arena);
    row->dbdev = atl_json_trimmed(metadata, "bluefs_db_dev_node", arena);
    row->waldev = atl_json_trimmed(metadata, "bluefs_wal_dev_node", arena);
}

static Atoll__Ceph__V1__Osd *describe(struct atl_arena *arena, const struct indexes *indexes,
                                      json_object *osd)
{
    auto row = pb_ceph_osd_new(arena);
    const char *id = id_of(atl_json_get(osd, "osd"));
    json_object *node = atl_json_get(indexes->nodes, id);
    json_object *usage = atl_json_get(indexes->usage, id);
    json_object *latency = atl_json_get(atl_json_get(indexes->latency, id), "perf_stats");
    const bool is_destroyed = strstr(id_of(atl_json_get(osd, "state")), "destroyed") != NULL;
    pb_ceph_osd_set_id(row, (uint32_t)atl_json_number(osd, "osd"));
    row->name = atl_arena_format(arena, "osd.%s", id);
    row->host = atl_json_trimmed(atl_json_get(indexes->hosts, id), "name", arena);
    row->device_class = atl_json_trimmed(node, "device_class", arena);
    pb_ceph_osd_set_status(row, atl_json_number(osd, "up") != 0 ? "up" : is_destroyed ? "destroyed" : "down");
    pb_ceph_osd_set_in(row, atl_json_number(osd, "in") != 0);
    pb_ceph_osd_set_crush_weight(row, atl_json_real(node, "crush_weight"));
    pb_ceph_osd_set_reweight(row, atl_json_real(osd, "weight"));
    pb_ceph_osd_set_total_space(row, (uint64_t)atl_json_number(usage, "kb") << 10);
    pb_ceph_osd_set_bytes_used(row, (uint64_t)atl_json_number(usage, "kb_used") << 10);
    pb_ceph_osd_set_percent_used(row, atl_json_real(usage, "utilization"));
    pb_ceph_osd_set_pgs(row, (uint32_t)atl_json_number(usage, "pgs"));
    pb_ceph_osd_set_commit_latency_ms(row, (uint32_t)atl_json_number(latency, "commit_latency_ms"));
    pb_ceph_osd_set_apply_latency_ms(row, (uint32_t)atl_json_number(latency, "apply_latency_ms"));
    add_metadata(arena, atl_json_get(indexes->metadata, id), row);
    return row;
}

Atoll__Ceph__V1__OsdList *ceph_list_osds(const struct ceph_state *state)
{
    ATL_CLEANUP(indexes_done) struct indexes indexes = make_indexes(state);
    auto list = pb_ceph_osd_list_new(state->arena);
    json_object *osds = ceph_state_get(state, CEPH_OSD_MAP, "osds");
    for (size_t i = 0, capacity = 0; i < atl_json_length(osds); i++)
        pb_ceph_osd_list_add_entry(list, state->arena, &capacity,
                                   describe(state->arena, &indexes, atl_json_at(osds, i)));
    return list;
}

void *ceph_view_osds(const struct ceph_state *state, const void *, struct atl_error *)
{
    return ceph_list_osds(state);
}

/* --- the tree; clients compare its ids as strings --- */

static void put_text(json_object *object, const char *key, const char *text)
{
    (void)json_object_object_add(object, key, json_object_new_string(text));
}

static json_object *new_branch(void)
{
    json_object *branch = json_object_new_object();
    (void)json_object_object_add(branch, "leaf", json_object_new_int(0));
    (void)json_object_object_add(branch, "children", json_object_new_array());
    return branch;
}

static json_object *new_leaf(const Atoll__Ceph__V1__Osd *osd)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_json_encode(&atl_msg_ceph_v1_Osd, &osd->base, &text, NULL);
    json_object *leaf = json_tokener_parse(text.data);
    atl_assert(leaf != NULL);
    put_text(leaf, "type", "osd");
    (void)json_object_object_add(leaf, "leaf", json_object_new_int(1));
    return leaf;
}

static json_object *new_bucket(const struct ceph_state *state, json_object *node)
{
    json_object *bucket = new_branch();
    put_text(bucket, "name", atl_json_text(node, "name"));
    put_text(bucket, "type", atl_json_text(node, "type"));
    for (size_t i = 0; i < state->host_count; i++)
        if (state->hosts[i]->version != NULL &&
            strcmp(state->hosts[i]->node, atl_json_text(node, "name")) == 0)
            put_text(bucket, "version", state->hosts[i]->version);
    return bucket;
}

/*
 * Adds an item to its parent in the tree. If the parent's type is not higher, the item goes to the root, so
 * that no report can make a cycle.
 */
static void attach(const struct indexes *indexes, json_object *items, json_object *root, const char *id)
{
    json_object *above = atl_json_get(indexes->hosts, id);
    json_object *siblings = atl_json_get(atl_json_get(items, id_of(atl_json_get(above, "id"))), "children");
    json_object *item = atl_json_get(items, id);
    if (siblings == NULL ||
        atl_json_number(atl_json_get(indexes->nodes, id_of(atl_json_get(above, "id"))), "type_id") <=
            atl_json_number(atl_json_get(indexes->nodes, id), "type_id"))
        siblings = atl_json_get(root, "children");
    put_text(item, "id", id);
    (void)json_object_array_add(siblings, json_object_get(item));
}

void *ceph_view_tree(const struct ceph_state *state, const void *input, struct atl_error *err)
{
    ATL_CLEANUP(indexes_done) struct indexes indexes = make_indexes(state);
    ATL_JSON_AT_EXIT json_object *items = json_object_new_object();
    const Atoll__Ceph__V1__OsdList *osds = ceph_view_osds(state, input, err);
    json_object *nodes = ceph_state_get(state, CEPH_OSD_TREE, "nodes");
    json_object *answer = json_object_new_object();
    json_object *root = new_branch();
    for (size_t i = 0; i < atl_json_length(nodes); i++) {
        json_object *node = atl_json_at(nodes, i);
        if (atl_json_number(node, "id") < 0)
            (void)json_object_object_add(items, id_of(atl_json_get(node, "id")), new_bucket(state, node));
    }

    for (size_t i = 0; i < osds->n_entry; i++)
        (void)json_object_object_add(items, ceph_number(osds->entry[i]->id, state->arena),
                                     new_leaf(osds->entry[i]));

    for (struct lh_entry *at = lh_table_head(json_object_get_object(items)); at != NULL;
         at = lh_entry_next(at))
        attach(&indexes, items, root, lh_entry_k(at));

    put_text(answer, "flags", atl_json_text(state->reports[CEPH_OSD_MAP], "flags"));
    (void)json_object_object_add(answer, "root", root);
    return ceph_answer_json(state, answer);
}

/* --- one OSD --- */

static void add_device(const struct ceph_state *state, json_object *metadata, const char *prefix,
                       const char *role, Atoll__Ceph__V1__OsdDetails *details)
{
    struct atl_arena *arena = state->arena;
    auto device = pb_ceph_osd_device_new(arena);
    pb_ceph_osd_device_set_device(device, role);
    device->dev_node = ceph_copy(state, metadata, atl_arena_format(arena, "%s_dev_node", prefix));
    device->physical_device = ceph_copy(state, metadata, atl_arena_format(arena, "%s_devices", prefix));
    device->type = ceph_copy(state, metadata, atl_arena_format(arena, "%s_type", prefix));
    pb_ceph_osd_device_set_size(
        device, (uint64_t)atl_json_number(metadata, atl_arena_format(arena, "%s_size", prefix)));
    pb_ceph_osd_device_set_support_discard(
        device, atl_json_number(metadata, atl_arena_format(arena, "%s_support_discard", prefix)) != 0);
    if (device->size > 0)
        pb_ceph_osd_details_add_devices(details, arena, NULL, device);
}

void *ceph_view_osd(const struct ceph_state *state, const void *input, struct atl_error *err)
{
    const uint32_t id = ((const Atoll__Ceph__V1__OsdRequest *)input)->osdid;
    json_object *metadata =
        atl_json_find(state->reports[CEPH_OSD_METADATA], "id", ceph_number(id, state->arena));
    if (metadata == NULL) {
        (void)atl_fail(err, ATL_E_ABSENT, NULL, "osd.%" PRIu32 " does not exist", id);
        return NULL;
    }

    auto details = pb_ceph_osd_details_new(state->arena);
    Atoll__Ceph__V1__OsdProcess *osd = details->osd = pb_ceph_osd_process_new(state->arena);
    pb_ceph_osd_process_set_id(osd, id);
    osd->hostname = ceph_copy(state, metadata, "hostname");
    osd->version = atl_arena_format(state->arena, "%s (%s)", atl_json_text(metadata, "ceph_version_short"),
                                    atl_json_text(metadata, "ceph_release"));
    osd->osd_data = ceph_copy(state, metadata, "osd_data");
    osd->osd_objectstore = ceph_copy(state, metadata, "osd_objectstore");
    osd->front_addr = ceph_copy(state, metadata, "front_addr");
    osd->back_addr = ceph_copy(state, metadata, "back_addr");
    osd->hb_front_addr = ceph_copy(state, metadata, "hb_front_addr");
    osd->hb_back_addr = ceph_copy(state, metadata, "hb_back_addr");
    add_device(state, metadata, "bluestore_bdev", "block", details);
    add_device(state, metadata, "bluefs_db", "db", details);
    add_device(state, metadata, "bluefs_wal", "wal", details);
    return details;
}
