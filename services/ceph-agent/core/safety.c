/* Decides whether a step leaves enough copies and space, in the cases that Ceph has no command for. */
#include "core/safety.h"

#include <string.h>

#include "core/views.h"
#include "pure/base/text.h"

/* The hosts, size and usage of the OSDs that are marked "in". */
struct space {
    struct atl_list hosts;
    double total;
    double used;
};

static struct space measure(const Atoll__Ceph__V1__OsdList *osds, const char *host, struct atl_arena *arena)
{
    struct space space = {0};
    for (size_t i = 0; i < osds->n_entry; i++) {
        const Atoll__Ceph__V1__Osd *osd = osds->entry[i];
        if (!osd->in || osd->host == NULL || (host != NULL && strcmp(osd->host, host) != 0))
            continue;
        atl_list_add(&space.hosts, osd->host, arena);
        space.total += (double)osd->total_space;
        space.used += (double)osd->bytes_used;
    }
    return space;
}

static json_object *find_pool_by_size(const struct ceph_state *state, bool is_largest)
{
    json_object *found = NULL;
    json_object *pool = NULL;
    for (size_t i = 0; (pool = atl_json_item(state->reports[CEPH_OSD_MAP], "pools", i)) != NULL; i++)
        if (found == NULL || (atl_json_number(pool, "size") > atl_json_number(found, "size")) == is_largest)
            found = pool;
    return found;
}

static bool has_spare_host(const struct ceph_state *state, const struct space *space)
{
    return (int64_t)space->hosts.count > atl_json_number(find_pool_by_size(state, false), "size");
}

double ceph_share_without_host(const struct ceph_state *state, const Atoll__Ceph__V1__OsdList *osds,
                               const char **ret_host)
{
    const struct space all = measure(osds, NULL, state->arena);
    double worst = 0;
    for (size_t i = 0; has_spare_host(state, &all) && i < all.hosts.count; i++) {
        const double rest = all.total - measure(osds, all.hosts.items[i], state->arena).total;
        if (rest > 0 && all.used / rest > worst) {
            worst = all.used / rest;
            *ret_host = all.hosts.items[i];
        }
    }
    return worst;
}

/* Without a spare host, the copies must stay on the OSD's host, so only the space of that host counts. */
enum atl_code ceph_check_out(const struct ceph_state *state, uint32_t id, struct atl_error *err)
{
    const Atoll__Ceph__V1__OsdList *osds = ceph_list_osds(state);
    const Atoll__Ceph__V1__Osd *osd = NULL;
    for (size_t i = 0; i < osds->n_entry; i++)
        osd = osds->entry[i]->id == id ? osds->entry[i] : osd;
    if (osd == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "osd.%" PRIu32 " does not exist", id);

    struct space space = measure(osds, NULL, state->arena);
    if (!has_spare_host(state, &space))
        space = measure(osds, osd->host, state->arena);

    const double rest = space.total - (double)osd->total_space;
    if (!osd->in || rest <= 0 || space.used / rest <= CEPH_NEAR_FULL)
        return ATL_OK;

    return atl_fail(
        err, ATL_E_STATE, NULL,
        "without %s, the OSDs that take its data would be %.0f %% full; add an OSD first, or give force",
        osd->name, space.used / rest * 100);
}

const char *ceph_why_stuck(const struct ceph_state *state)
{
    const size_t hosts = measure(ceph_list_osds(state), NULL, state->arena).hosts.count;
    json_object *pool = find_pool_by_size(state, true);
    if (atl_json_number(pool, "size") <= (int64_t)hosts)
        return NULL;
    return atl_arena_format(state->arena,
                            "pool '%s' needs %" PRId64 " nodes with OSDs, but only %zu would remain",
                            atl_json_text(pool, "pool_name"), atl_json_number(pool, "size"), hosts);
}

enum atl_code ceph_check_sound(const struct ceph_state *state, struct atl_error *err)
{
    static const char codes[] =
        "MON_DOWN,MGR_DOWN,OSD_DOWN,PG_DEGRADED,PG_AVAILABILITY,OBJECT_UNFOUND,FS_DEGRADED";
    json_object *checks = atl_json_member(state->reports[CEPH_HEALTH], "checks", json_type_object);
    for (struct lh_entry *at = checks != NULL ? lh_table_head(json_object_get_object(checks)) : NULL;
         at != NULL; at = lh_entry_next(at))
        if (ceph_has_word(codes, lh_entry_k(at)) ||
            strcmp(atl_json_text(lh_entry_v(at), "severity"), "HEALTH_ERR") == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "Ceph is not healthy: %s; mend that first, or give force",
                            atl_json_text(atl_json_get(lh_entry_v(at), "summary"), "message"));
    return ATL_OK;
}

/*
 * Adds the OSDs that are down but still "in" to the ids. Ceph answers "ok-to-stop" from the reports of its
 * placement groups, and these still count a failed OSD for some seconds.
 */
static const char *with_down_osds(const struct ceph_state *state, const char *ids)
{
    struct atl_list all = atl_list_from_text(ids, state->arena);
    json_object *osd = NULL;
    for (size_t i = 0; (osd = atl_json_item(state->reports[CEPH_OSD_MAP], "osds", i)) != NULL; i++)
        if (atl_json_number(osd, "up") == 0 && atl_json_number(osd, "in") != 0)
            atl_list_add(&all, atl_arena_format(state->arena, "%" PRId64, atl_json_number(osd, "osd")),
                         state->arena);
    return atl_list_to_text(&all, state->arena);
}

Atoll__Ceph__V1__Command *ceph_ask_safety(const struct ceph_state *state, const char *kind, const char *ids,
                                          bool destroys)
{
    struct atl_arena *arena = state->arena;
    if (strcmp(kind, "mgr") == 0)
        return NULL;
    if (destroys && strcmp(kind, "mon") == 0)
        return CEPH_COMMAND(arena, "mon ok-to-rm", {"id", .text = ids});
    if (destroys && strcmp(kind, "osd") == 0)
        return CEPH_COMMAND(arena, "osd safe-to-destroy", {"ids", .words = ids});
    return CEPH_COMMAND(arena, atl_arena_format(arena, "%s ok-to-stop", kind),
                        {"ids", .words = strcmp(kind, "osd") == 0 ? with_down_osds(state, ids) : ids});
}

const char *ceph_daemons_of(const struct ceph_state *state, const char *node, const char *kind)
{
    const char *prefix = atl_arena_format(state->arena, "%s.", kind);
    struct atl_list ids = {0};
    for (size_t i = 0; i < state->host_count; i++) {
        const Atoll__Ceph__V1__Host *host = state->hosts[i];
        for (size_t k = 0; strcmp(host->node, node) == 0 && k < host->n_daemons; k++)
            if (atl_text_begins(host->daemons[k], prefix))
                atl_list_add(&ids, host->daemons[k] + strlen(prefix), state->arena);
    }
    return ids.count > 0 ? atl_list_to_text(&ids, state->arena) : NULL;
}
