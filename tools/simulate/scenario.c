/* Reads scenarios: declarations, events and expectations. docs/internals/simulator.md has the language. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/state.msg.h"
#include "pure/formats/lines.h"
#include "sim.h"

constexpr int WORDS = 24;
constexpr int LINE = 512;

static bool text_is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static uint64_t parse_gib(const char *text)
{
    return (uint64_t)(strtod(text, NULL) * (double)(1ULL << 30));
}

static bool read_node_flag(struct sim_node *node, const char *word)
{
    if (text_is(word, "no-vote"))
        node->voter = false;
    else if (text_is(word, "witness"))
        node->witness = true;
    else if (text_is(word, "power-fence"))
        node->can_power_off = true;
    else if (text_is(word, "no-watchdog"))
        node->no_watchdog = true;
    else if (text_is(word, "slow-watchdog"))
        node->has_slow_watchdog = true;
    else
        return false;
    return true;
}

/* node NAME [cpus N] [memory GIB] [drift PPM] [boot SECONDS] [no-vote] [witness] [power-fence]
 * [no-watchdog] [slow-watchdog] */
static enum atl_code declare_node(struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    if (sim->tree.key_count > 0)
        return atl_fail(err, ATL_E_INVALID, "node", "'%s' is declared too late: declare all nodes first",
                        words[1]);
    struct sim_node *node = count > 1 ? sim_node_add(sim, words[1]) : NULL;
    if (node == NULL)
        return atl_fail(err, ATL_E_INVALID, "node",
                        "too many nodes, or the name is already used or too long");
    for (size_t i = 2; i < count; i++) {
        const char *value = i + 1 < count ? words[i + 1] : "";
        if (read_node_flag(node, words[i]))
            continue;
        if (text_is(words[i], "cpus"))
            node->cpus = strtod(value, NULL);
        else if (text_is(words[i], "memory"))
            node->memory = parse_gib(value);
        else if (text_is(words[i], "drift"))
            node->drift_ppm = (int)strtol(value, NULL, 10);
        else if (text_is(words[i], "boot"))
            node->boot_takes = (sim_us)(strtod(value, NULL) * SIM_SECOND);
        else
            return atl_fail(err, ATL_E_INVALID, "node", "unknown option '%s'", words[i]);
        i++;
    }
    return ATL_OK;
}

static bool set_numeric_option(struct sim_guest *guest, const char *key, const char *value)
{
    Atoll__Ha__V1__Resource *resource = &guest->resource;
    uint32_t number = (uint32_t)strtoul(value, NULL, 10);
    if (text_is(key, "max-restart")) {
        pb_ha_resource_set_max_restart(resource, number);
    } else if (text_is(key, "max-relocate")) {
        pb_ha_resource_set_max_relocate(resource, number);
    } else if (text_is(key, "failback")) {
        pb_ha_resource_set_failback(resource, number != 0);
    } else if (text_is(key, "auto-rebalance")) {
        pb_ha_resource_set_auto_rebalance(resource, number != 0);
    } else if (text_is(key, "cpus")) {
        guest->cpus = strtod(value, NULL);
    } else if (text_is(key, "memory")) {
        guest->memory = parse_gib(value);
    } else if (text_is(key, "start-takes")) {
        guest->start_takes = (sim_us)(strtod(value, NULL) * SIM_SECOND);
    } else if (text_is(key, "move-takes")) {
        guest->move_takes = (sim_us)(strtod(value, NULL) * SIM_SECOND);
    } else {
        return false;
    }
    return true;
}

/* resource|guest SID NODE [state S] [group G] [bound] [local] [load CPU GIB] and the numbers above; a guest
 * is not managed */
static enum atl_code declare_guest(struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    const struct sim_node *node = count > 2 ? sim_node_find(sim, words[2]) : NULL;
    struct sim_guest *guest = node == NULL ? NULL : sim_guest_add(sim, words[1], node->index);
    if (guest == NULL)
        return atl_fail(err, ATL_E_INVALID, words[0], "give a new id (vm:100, ct:101) and an existing node");
    guest->managed = text_is(words[0], "resource");
    guest->disk_node = node->index;
    for (size_t i = 3; i < count; i++) {
        const char *value = i + 1 < count ? words[i + 1] : "";
        if (text_is(words[i], "bound") || text_is(words[i], "local")) {
            guest->bound |= text_is(words[i], "bound");
            guest->local |= text_is(words[i], "local");
            continue;
        }
        if (text_is(words[i], "load") && i + 2 < count) {
            guest->cpu_used = strtod(value, NULL);
            guest->memory_used = parse_gib(words[i + 2]);
            i++;
        } else if (text_is(words[i], "state")) {
            guest->resource.state = atl_arena_strdup(&sim->arena, value);
        } else if (text_is(words[i], "group")) {
            guest->resource.group = atl_arena_strdup(&sim->arena, value);
        } else if (!set_numeric_option(guest, words[i], value)) {
            return atl_fail(err, ATL_E_INVALID, words[0], "unknown option '%s'", words[i]);
        }
        i++;
    }
    return ATL_OK;
}

/* rule NAME node-affinity SIDS NODES [strict] | rule NAME resource-affinity SIDS positive|negative */
static enum atl_code declare_rule(struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    if (count < 5 || sim->rule_count == SIM_RULES)
        return atl_fail(err, ATL_E_INVALID, "rule", "give name, type, resources and nodes or affinity");
    auto rule = pb_ha_rule_new(&sim->arena);
    rule->rule = atl_arena_strdup(&sim->arena, words[1]);
    rule->type = atl_arena_strdup(&sim->arena, words[2]);
    rule->resources = atl_arena_strdup(&sim->arena, words[3]);
    if (text_is(words[2], "node-affinity"))
        rule->nodes = atl_arena_strdup(&sim->arena, words[4]);
    else
        rule->affinity = atl_arena_strdup(&sim->arena, words[4]);
    rule->has_strict = count > 5;
    rule->strict = count > 5 && text_is(words[5], "strict");
    sim->rules[sim->rule_count++] = rule;
    return ATL_OK;
}

/* group NAME NODES [restricted] [nofailback] */
static enum atl_code declare_group(struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    if (count < 3 || sim->group_count == SIM_RULES)
        return atl_fail(err, ATL_E_INVALID, "group", "give its name and nodes");
    auto group = pb_ha_group_new(&sim->arena);
    group->group = atl_arena_strdup(&sim->arena, words[1]);
    group->nodes = atl_arena_strdup(&sim->arena, words[2]);
    for (size_t i = 3; i < count; i++) {
        group->has_restricted = group->has_nofailback = 1;
        group->restricted |= text_is(words[i], "restricted");
        group->nofailback |= text_is(words[i], "nofailback");
    }
    sim->groups[sim->group_count++] = group;
    return ATL_OK;
}

/* set KEY VALUE */
static enum atl_code declare_setting(struct sim *sim, char **words, size_t count, struct atl_error *err)
{
    if (count != 3)
        return atl_fail(err, ATL_E_INVALID, "set", "give a setting and its value");
    Atoll__Ha__V1__Settings *settings = &sim->settings;
    char *value = atl_arena_strdup(&sim->arena, words[2]);
    if (text_is(words[1], "shutdown-policy")) {
        settings->shutdown_policy = value;
    } else if (text_is(words[1], "rebalance")) {
        settings->rebalance = value;
    } else if (text_is(words[1], "moves-per-hour")) {
        pb_ha_settings_set_moves_per_hour(settings, (uint32_t)strtoul(value, NULL, 10));
    } else if (text_is(words[1], "rebalance-on-start")) {
        pb_ha_settings_set_rebalance_on_start(settings, text_is(value, "1"));
    } else if (text_is(words[1], "tick")) {
        sim->tick_ms = (uint32_t)strtoul(value, NULL, 10);
        pb_ha_settings_set_tick_ms(settings, sim->tick_ms);
        struct atl_ha_times times = atl_ha_times_of(sim->tick_ms);
        return atl_ha_times_check(&times, err);
    } else {
        return atl_fail(err, ATL_E_INVALID, "set", "unknown setting '%s'", words[1]);
    }
    return ATL_OK;
}

enum atl_code sim_declare(struct sim *sim, char **words, size_t count, bool *ret_known, struct atl_error *err)
{
    *ret_known = true;
    if (text_is(words[0], "node"))
        return declare_node(sim, words, count, err);
    bool guest = text_is(words[0], "resource") || text_is(words[0], "guest");
    if (guest && sim->tree.key_count == 0) {
        sim->leader = 0;
        sim_tree_init(sim);
    }
    if (guest)
        return declare_guest(sim, words, count, err);
    if (text_is(words[0], "rule"))
        return declare_rule(sim, words, count, err);
    if (text_is(words[0], "group"))
        return declare_group(sim, words, count, err);
    if (text_is(words[0], "set"))
        return declare_setting(sim, words, count, err);
    *ret_known = false;
    return ATL_OK;
}

struct reader {
    struct sim *sim;
    bool begun;
};

static enum atl_code start_cluster(struct reader *reader, struct atl_error *err)
{
    struct sim *sim = reader->sim;
    if (reader->begun)
        return ATL_OK;
    if (sim->node_count == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the scenario declares no nodes");
    if (sim->tree.key_count == 0) {
        sim->leader = 0;
        sim_tree_init(sim);
    }
    reader->begun = true;
    sim_begin(sim);
    return ATL_OK;
}

/* Joins the normalized words. They fit, because they came from this line. */
static char *join_words(char *const *words, size_t count, char *line)
{
    size_t used = 0;
    for (size_t i = 0; i < count; i++)
        used += (size_t)snprintf(line + used, LINE - used, "%s%s", i > 0 ? " " : "", words[i]);
    return line;
}

static enum atl_code read_line(struct reader *reader, char *line, struct atl_error *err)
{
    struct sim *sim = reader->sim;
    char copy[LINE];
    char *words[WORDS];
    (void)snprintf(copy, sizeof copy, "%s", line);
    size_t count = sim_words(copy, words, WORDS);
    if (count == 0)
        return ATL_OK;
    if (count == WORDS)
        return atl_fail(err, ATL_E_INVALID, NULL, "more than %d words", WORDS - 1);
    ATL_TRY(sim_check_line(sim, words, count, err));
    if (text_is(words[0], "seed") && count == 2) {
        sim->seed = strtoull(words[1], NULL, 10);
        sim->random = sim->seed * 2 + 1;
        return ATL_OK;
    }
    bool known = false;
    ATL_TRY(sim_declare(sim, words, count, &known, err));
    if (known)
        return ATL_OK;
    ATL_TRY(start_cluster(reader, err));
    double value = count > 1 ? strtod(words[1], NULL) : 0;
    if (text_is(words[0], "delay"))
        sim_run_until(sim, sim->now + (sim_us)(value * SIM_SECOND));
    else if (text_is(words[0], "at"))
        sim_run_until(sim, (sim_us)(value * SIM_SECOND + 0.5));
    else if (text_is(words[0], "expect"))
        return sim_expect(sim, words, count, err);
    else
        return sim_command(sim, join_words(words, count, line), err);
    return ATL_OK;
}

enum atl_code sim_scenario(struct sim *sim, const void *bytes, size_t size, struct atl_error *err)
{
    struct reader reader = {.sim = sim};
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, &sim->arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not text; save it as UTF-8");
    for (char *text = atl_lines_next(&lines); text != NULL; text = atl_lines_next(&lines)) {
        char line[LINE];
        size_t number = lines.number;
        text[strcspn(text, "#")] = '\0';
        if (strlen(text) >= LINE)
            return atl_fail(err, ATL_E_INVALID, NULL, "line %zu: longer than %d bytes", number, LINE - 1);
        (void)snprintf(line, sizeof line, "%s", text);
        struct atl_error inner = {0};
        enum atl_code code = read_line(&reader, line, &inner);
        if (code != ATL_OK)
            return atl_fail(err, code, NULL, "line %zu: %s%s%s", number, inner.field,
                            inner.field[0] ? ": " : "", inner.text);
        if (sim->failure[0] != '\0')
            return ATL_OK;
    }
    return start_cluster(&reader, err);
}
