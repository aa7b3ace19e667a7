/* Plans the commands that create, change and destroy pools. */
#include "core/pool_commands.h"

#include <string.h>

#include "pure/base/number.h"

constexpr int ERASURE = 3;
constexpr int DEFAULT_PGS = 128;
constexpr int METADATA_PGS = 32;

static void set(struct ceph_script *script, const char *pool, const char *name, const char *value)
{
    if (value != NULL)
        CEPH_ADD(script, "osd pool set", {"pool", .text = pool}, {"var", .text = name},
                 {"val", .text = value}, CEPH_SURE);
}

static void set_number(struct ceph_script *script, const char *pool, const char *name, bool is_given,
                       uint64_t value)
{
    set(script, pool, name, is_given ? ceph_number(value, script->arena) : NULL);
}

/*
 * Adds the commands that apply a pool's settings. The order matters: Ceph resets min_size when the size
 * changes, and refuses a pg_num below pg_num_min.
 */
static void add_settings(struct ceph_script *script, const char *pool,
                         const Atoll__Ceph__V1__PoolSettings *settings, bool lowers_minimum)
{
    uint64_t target = 0;
    const bool has_target =
        settings->target_size != NULL && atl_size_from_text(settings->target_size, &target);
    set(script, pool, "crush_rule", settings->crush_rule);
    set_number(script, pool, "size", settings->has_size, settings->size);
    set_number(script, pool, "min_size", settings->has_min_size, settings->min_size);
    set_number(script, pool, "pg_num_min", settings->has_pg_num_min && lowers_minimum, settings->pg_num_min);
    set(script, pool, "pg_autoscale_mode", settings->pg_autoscale_mode);
    set_number(script, pool, "pg_num", settings->has_pg_num, settings->pg_num);
    set_number(script, pool, "pg_num_min", settings->has_pg_num_min && !lowers_minimum, settings->pg_num_min);
    set_number(script, pool, "target_size_bytes", has_target, target);
    set(script, pool, "target_size_ratio",
        settings->has_target_size_ratio ? atl_arena_format(script->arena, "%f", settings->target_size_ratio)
                                        : NULL);
    if (settings->application != NULL)
        CEPH_ADD(script, "osd pool application enable", {"pool", .text = pool},
                 {"app", .text = settings->application});
}

static enum atl_code check_settings(const struct ceph_state *state,
                                    const Atoll__Ceph__V1__PoolSettings *settings, uint32_t size,
                                    struct atl_error *err)
{
    if (settings->has_min_size && settings->min_size > size)
        return atl_fail(err, ATL_E_INVALID, "min_size", "min_size: it cannot exceed the size, %" PRIu32,
                        size);
    if (settings->has_pg_num && settings->pg_num_min > settings->pg_num)
        return atl_fail(err, ATL_E_INVALID, "pg_num_min", "pg_num_min: it cannot exceed pg_num");
    if (settings->crush_rule != NULL &&
        atl_json_find(state->reports[CEPH_RULES], "rule_name", settings->crush_rule) == NULL)
        return atl_fail(err, ATL_E_INVALID, "crush_rule", "crush_rule: rule '%s' does not exist",
                        settings->crush_rule);
    return ATL_OK;
}

static void allow_size(struct ceph_script *script, const Atoll__Ceph__V1__PoolSettings *settings)
{
    if (settings->has_size && settings->size == 1)
        CEPH_ADD(script, "config set", {"who", .text = "mon"}, {"name", .text = "mon_allow_pool_size_one"},
                 {"value", .text = "true"});
}

static void delete_pool(struct ceph_script *script, const char *name)
{
    CEPH_ADD(script, "osd pool delete", {"pool", .text = name}, {"pool2", .text = name},
             {"yes_i_really_really_mean_it", .json = "true"});
}

/* --- new pools --- */

static struct ceph_pool_names coded_names(const char *name, struct atl_arena *arena)
{
    return (struct ceph_pool_names){atl_arena_format(arena, "%s-metadata", name),
                                    atl_arena_format(arena, "%s-data", name),
                                    atl_arena_format(arena, "pve_ec_%s", name)};
}

struct ceph_pool_names ceph_name_pools(const Atoll__Ceph__V1__CreatePoolRequest *request,
                                       struct atl_arena *arena)
{
    if (request->erasure_coding == NULL)
        return (struct ceph_pool_names){request->name, request->name, NULL};
    return coded_names(request->name, arena);
}

static uint32_t default_of(const struct ceph_state *state, const char *name, uint32_t otherwise)
{
    const char *text = ceph_conf_get(state->conf, "global", name, state->arena);
    uint64_t value = 0;
    return text != NULL && atl_uint_from_text(text, &value) && value > 0 && value < 100 ? (uint32_t)value
                                                                                        : otherwise;
}

static Atoll__Ceph__V1__PoolSettings with_defaults(const struct ceph_state *state,
                                                   const Atoll__Ceph__V1__PoolSettings *given)
{
    Atoll__Ceph__V1__PoolSettings settings = given != NULL ? *given : pb_ceph_pool_settings();
    const uint32_t min_size = default_of(state, "osd_pool_default_min_size", 2);
    if (!settings.has_size)
        pb_ceph_pool_settings_set_size(&settings, default_of(state, "osd_pool_default_size", 3));
    if (!settings.has_min_size)
        pb_ceph_pool_settings_set_min_size(&settings, min_size < settings.size ? min_size : settings.size);
    if (!settings.has_pg_num)
        pb_ceph_pool_settings_set_pg_num(&settings, DEFAULT_PGS);
    if (settings.pg_autoscale_mode == NULL)
        pb_ceph_pool_settings_set_pg_autoscale_mode(&settings, "warn");
    if (settings.application == NULL)
        pb_ceph_pool_settings_set_application(&settings, "rbd");
    return settings;
}

/*
 * Adds the commands that create a pool. The first one already sets the autoscale mode, because the autoscaler
 * would otherwise shrink the empty pool at once.
 */
static void add_pool(struct ceph_script *script, const char *name, Atoll__Ceph__V1__PoolSettings settings,
                     const char *profile)
{
    CEPH_ADD(script, "osd pool create", {"pool", .text = name},
             {"pg_num", .json = ceph_number(settings.pg_num, script->arena)},
             {"pool_type", .text = profile != NULL ? "erasure" : "replicated"},
             {"erasure_code_profile", .text = profile},
             {"autoscale_mode", .text = settings.pg_autoscale_mode});
    settings.has_pg_num = false;
    add_settings(script, name, &settings, false);
}

static void add_erasure_pool(struct ceph_script *script, const char *name, const char *own_profile,
                             const Atoll__Ceph__V1__ErasureCoding *coding,
                             Atoll__Ceph__V1__PoolSettings settings)
{
    const char *words = atl_arena_format(
        script->arena, "k=%" PRIu32 ",m=%" PRIu32 ",crush-failure-domain=%s%s%s", coding->k, coding->m,
        coding->failure_domain ?: "host", coding->device_class != NULL ? ",crush-device-class=" : "",
        coding->device_class ?: "");
    if (coding->profile == NULL)
        CEPH_ADD(script, "osd erasure-code-profile set", {"name", .text = own_profile},
                 {"profile", .words = words});
    settings.has_size = settings.has_min_size = false;
    settings.crush_rule = NULL;
    add_pool(script, name, settings, coding->profile ?: own_profile);
    set(script, name, "allow_ec_overwrites", "true");
}

enum atl_code ceph_plan_pool(const struct ceph_state *state,
                             const Atoll__Ceph__V1__CreatePoolRequest *request, bool resumes,
                             struct ceph_script *script, struct atl_error *err)
{
    const Atoll__Ceph__V1__ErasureCoding *coding = request->erasure_coding;
    Atoll__Ceph__V1__PoolSettings settings = with_defaults(state, request->settings);
    const struct ceph_pool_names names = ceph_name_pools(request, state->arena);
    const char *const pools[] = {names.metadata, names.data};
    for (size_t i = 0; !resumes && i < ATL_COUNT(pools); i++)
        if (ceph_find_pool(state, pools[i]) != NULL)
            return atl_fail(err, ATL_E_EXISTS, "name", "pool '%s' already exists", pools[i]);

    ATL_TRY(check_settings(state, &settings, settings.size, err));
    allow_size(script, &settings);
    if (coding != NULL) {
        add_erasure_pool(script, names.data, names.profile, coding, settings);
        settings.pg_num = settings.pg_num < METADATA_PGS ? settings.pg_num : METADATA_PGS;
        settings.has_pg_num_min = settings.has_target_size_ratio = false;
        settings.target_size = NULL;
    }
    add_pool(script, names.metadata, settings, NULL);
    return ATL_OK;
}

void ceph_plan_pool_undo(const struct ceph_state *state, const Atoll__Ceph__V1__CreatePoolRequest *request,
                         struct ceph_script *script)
{
    const struct ceph_pool_names names = ceph_name_pools(request, state->arena);
    delete_pool(script, names.data);
    if (request->erasure_coding == NULL)
        return;
    delete_pool(script, names.metadata);
    if (atl_json_find(state->reports[CEPH_RULES], "rule_name", names.data) == NULL)
        CEPH_ADD(script, "osd crush rule rm", {"name", .text = names.data});
    if (request->erasure_coding->profile == NULL)
        CEPH_ADD(script, "osd erasure-code-profile rm", {"name", .text = names.profile});
}

/* --- existing pools --- */

static enum atl_code fail_absent(const struct ceph_state *state, const char *name, struct atl_error *err)
{
    const struct ceph_pool_names coded = coded_names(name, state->arena);
    if (ceph_find_pool(state, coded.data) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-pool", "pool '%s' does not exist"), name);
    return atl_fail(err, ATL_E_ABSENT, NULL,
                    "pool '%s' does not exist; with erasure coding, the pools are '%s' and '%s'", name,
                    coded.data, coded.metadata);
}

/*
 * Drops size and pg_num if they are unchanged, because forms send all settings. With a new size, the pool
 * keeps its min_size where it can.
 */
static void drop_unchanged(json_object *pool, Atoll__Ceph__V1__PoolSettings *settings)
{
    const uint32_t old_min_size = (uint32_t)atl_json_number(pool, "min_size");
    settings->has_size = settings->has_size && settings->size != atl_json_number(pool, "size");
    settings->has_pg_num = settings->has_pg_num && settings->pg_num != atl_json_number(pool, "pg_num_target");
    if (settings->has_size && !settings->has_min_size && old_min_size > 1)
        pb_ceph_pool_settings_set_min_size(settings,
                                           old_min_size < settings->size ? old_min_size : settings->size);
}

enum atl_code ceph_plan_pool_update(const struct ceph_state *state,
                                    const Atoll__Ceph__V1__UpdatePoolRequest *request,
                                    struct ceph_script *script, struct atl_error *err)
{
    Atoll__Ceph__V1__PoolSettings settings =
        request->settings != NULL ? *request->settings : pb_ceph_pool_settings();
    json_object *pool = ceph_find_pool(state, request->name);
    if (pool == NULL)
        return fail_absent(state, request->name, err);

    const uint32_t old_size = (uint32_t)atl_json_number(pool, "size");
    drop_unchanged(pool, &settings);
    if (settings.has_size && atl_json_number(pool, "type") == ERASURE)
        return atl_fail(err, ATL_E_INVALID, "size", "size: that of an erasure-coded pool cannot change");

    ATL_TRY(check_settings(state, &settings, settings.has_size ? settings.size : old_size, err));
    const uint32_t lacking = ceph_count_pgs(state, CEPH_PGS_DEGRADED);
    if (settings.has_size && settings.size < old_size && lacking > 0 && !request->force)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%" PRIu32
                        " placement groups lack copies; lower the size after the recovery, or give force",
                        lacking);

    allow_size(script, &settings);
    add_settings(script, request->name, &settings,
                 settings.pg_num_min <= atl_json_number(pool, "pg_num_target"));
    return ATL_OK;
}

/* Plans no command for the rule of an erasure-coded pool: Ceph removes the rule with the pool. */
enum atl_code ceph_plan_pool_removal(const struct ceph_state *state, const char *name, bool with_profile,
                                     struct ceph_script *script, struct atl_error *err)
{
    json_object *pool = ceph_find_pool(state, name);
    json_object *other = NULL;
    if (pool == NULL)
        return fail_absent(state, name, err);
    if (ceph_has_word(".mgr,device_health_metrics", name))
        return atl_fail(err, ATL_E_INVALID, "name", "pool '%s' belongs to Ceph's managers", name);

    const char *profile = atl_json_text(pool, "erasure_code_profile");
    for (size_t i = 0; (other = atl_json_item(state->reports[CEPH_OSD_MAP], "pools", i)) != NULL; i++)
        with_profile = with_profile &&
                       (other == pool || strcmp(atl_json_text(other, "erasure_code_profile"), profile) != 0);

    delete_pool(script, name);
    if (with_profile && atl_json_number(pool, "type") == ERASURE && strcmp(profile, "default") != 0)
        CEPH_ADD(script, "osd erasure-code-profile rm", {"name", .text = profile});
    return ATL_OK;
}

/*
 * Trusts "no objects" only from a placement group that is being created or has peered. A group whose OSDs are
 * down may also report no objects.
 */
bool ceph_is_pool_unusable(const struct ceph_state *state, const char *groups)
{
    ATL_JSON_AT_EXIT json_object *report = atl_json_parse(groups, strlen(groups));
    json_object *group = NULL;
    size_t count = 0;
    if (atl_json_length(ceph_state_get(state, CEPH_OSD_MAP, "osds")) == 0)
        return true;

    for (; (group = atl_json_item(report, "pg_stats", count)) != NULL; count++) {
        const char *pg_state = atl_json_text(group, "state");
        if (atl_json_number(atl_json_get(group, "stat_sum"), "num_objects") != 0 ||
            strstr(pg_state, "stale") != NULL ||
            (strstr(pg_state, "creating") == NULL && strstr(pg_state, "peered") == NULL))
            return false;
    }
    return count > 0;
}
