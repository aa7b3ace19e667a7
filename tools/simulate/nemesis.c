/* Injects many random faults within minutes, then gives the cluster a quiet period to recover. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "sim.h"

constexpr int HEALS = 64;
constexpr int SETTLE_S = 75;

struct heal {
    sim_us at;
    char command[80];
};

struct nemesis {
    struct sim *sim;
    const char *kinds;
    struct heal heals[HEALS];
    size_t heal_count;
};

static uint64_t random_below(struct nemesis *nemesis, uint64_t below)
{
    return sim_random(&nemesis->sim->nemesis) % below;
}

ATL_PRINTF(2, 3) static void run_command(struct nemesis *nemesis, const char *format, ...)
{
    struct sim *sim = nemesis->sim;
    char line[128];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    atl_buf_printf(&sim->history, "at %.6f\n%s\n", (double)sim->now / SIM_SECOND, line);
    struct atl_error err = {0};
    if (sim_command(sim, line, &err) != ATL_OK)
        sim_fail(sim, "the nemesis generated an invalid command: %s", err.text);
    sim->counts.steps++;
    sim->counts.faults++;
}

/* Schedules a command that undoes a fault, after a random delay or when the faults end. */
ATL_PRINTF(3, 4)
static void schedule_heal(struct nemesis *nemesis, uint64_t least_ms, const char *format, ...)
{
    if (nemesis->heal_count == HEALS)
        return;
    struct heal *heal = &nemesis->heals[nemesis->heal_count++];
    heal->at = nemesis->sim->now + (sim_us)(least_ms + random_below(nemesis, 3 * least_ms)) * SIM_MS;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(heal->command, sizeof heal->command, format, args);
    va_end(args);
}

static const char *any_node(struct nemesis *nemesis)
{
    const struct sim *sim = nemesis->sim;
    for (;;) {
        const struct sim_node *node = &sim->nodes[random_below(nemesis, (uint64_t)sim->node_count)];
        if (!node->witness)
            return node->name;
    }
}

static const char *any_guest(struct nemesis *nemesis)
{
    return nemesis->sim->guests[random_below(nemesis, (uint64_t)nemesis->sim->guest_count)].sid;
}

static void fault_power(struct nemesis *nemesis)
{
    const char *node = any_node(nemesis);
    run_command(nemesis, "power %s off", node);
    schedule_heal(nemesis, 3000, "power %s on", node);
}

static void fault_network(struct nemesis *nemesis)
{
    static const char *const nets[] = {"", "", "corosync ", "etcd "};
    const char *net = nets[random_below(nemesis, ATL_COUNT(nets))];
    const char *node = any_node(nemesis);
    run_command(nemesis, "network %s%s off", net, node);
    schedule_heal(nemesis, 2500, "network %s%s on", net, node);
}

static void fault_link(struct nemesis *nemesis)
{
    static const char *const nets[] = {"", "corosync ", "etcd "};
    const char *net = nets[random_below(nemesis, ATL_COUNT(nets))];
    const char *a = any_node(nemesis);
    const char *b = any_node(nemesis);
    const char *arrow = random_below(nemesis, 2) == 0 ? "> " : "";
    if (strcmp(a, b) == 0)
        return;
    run_command(nemesis, "network %s%s %s%s off", net, a, arrow, b);
    schedule_heal(nemesis, 2500, "network %s%s %s%s on", net, a, arrow, b);
}

/* Splits the cluster into two groups that cannot reach each other. */
static void fault_partition(struct nemesis *nemesis)
{
    const struct sim *sim = nemesis->sim;
    uint64_t halves = random_below(nemesis, 1ULL << sim->node_count);
    uint64_t least_ms = 2500 + random_below(nemesis, 4000);
    for (int a = 0; a < sim->node_count; a++)
        for (int b = a + 1; b < sim->node_count; b++) {
            if ((halves >> a & 1) == (halves >> b & 1))
                continue;
            run_command(nemesis, "network %s %s off", sim->nodes[a].name, sim->nodes[b].name);
            schedule_heal(nemesis, least_ms, "network %s %s on", sim->nodes[a].name, sim->nodes[b].name);
        }
}

static void fault_pause(struct nemesis *nemesis)
{
    static const char *const what[] = {"lrm", "lrm", "crm", "mux", "all"};
    double seconds = (double)(200 + random_below(nemesis, 12000)) / 1000;
    run_command(nemesis, "pause %s %s %.3f", any_node(nemesis), what[random_below(nemesis, ATL_COUNT(what))],
                seconds);
}

static void fault_kill(struct nemesis *nemesis)
{
    static const char *const what[] = {"lrm", "crm", "mux"};
    run_command(nemesis, "%s %s kill", what[random_below(nemesis, ATL_COUNT(what))], any_node(nemesis));
}

static void fault_service(struct nemesis *nemesis)
{
    static const char *const what[] = {"lrm", "crm"};
    const char *node = any_node(nemesis);
    const char *process = what[random_below(nemesis, ATL_COUNT(what))];
    run_command(nemesis, "%s %s stop", process, node);
    schedule_heal(nemesis, 3000, "%s %s start", process, node);
}

static void fault_down(struct nemesis *nemesis)
{
    const char *node = any_node(nemesis);
    bool reboot = random_below(nemesis, 2) == 0;
    run_command(nemesis, "%s %s", reboot ? "reboot" : "shutdown", node);
    if (!reboot)
        schedule_heal(nemesis, 6000, "power %s on", node);
}

static void fault_disk(struct nemesis *nemesis)
{
    const char *node = any_node(nemesis);
    run_command(nemesis, "disk %s hang", node);
    schedule_heal(nemesis, 2000, "disk %s ok", node);
}

static void fault_etcd(struct nemesis *nemesis)
{
    const char *node = any_node(nemesis);
    switch (random_below(nemesis, 3)) {
    case 0:
        run_command(nemesis, "election");
        return;
    case 1:
        run_command(nemesis, "watch %s %.3f", node, (double)(50 + random_below(nemesis, 2500)) / 1000);
        schedule_heal(nemesis, 2000, "watch %s 0", node);
        return;
    default:
        run_command(nemesis, "lose %s %u", node, (unsigned)(10 + random_below(nemesis, 60)));
        schedule_heal(nemesis, 2000, "lose %s 0", node);
    }
}

static void fault_guest(struct nemesis *nemesis)
{
    const char *guest = any_guest(nemesis);
    switch (random_below(nemesis, 3)) {
    case 0:
        run_command(nemesis, "die %s", guest);
        return;
    case 1:
        run_command(nemesis, "slow %s %.1f", guest, (double)random_below(nemesis, 80) / 10);
        schedule_heal(nemesis, 5000, "slow %s 0.5", guest);
        return;
    default:
        run_command(nemesis, "fail-start %s 1", guest);
        schedule_heal(nemesis, 5000, "fail-start %s 0", guest);
    }
}

static void fault_request(struct nemesis *nemesis)
{
    const char *guest = any_guest(nemesis);
    switch (random_below(nemesis, 4)) {
    case 0:
        run_command(nemesis, "service %s migrate %s", guest, any_node(nemesis));
        return;
    case 1:
        run_command(nemesis, "service %s relocate %s", guest, any_node(nemesis));
        return;
    case 2:
        run_command(nemesis, "service %s %s", guest, random_below(nemesis, 2) == 0 ? "stopped" : "disabled");
        schedule_heal(nemesis, 3000, "service %s started", guest);
        return;
    default:
        run_command(nemesis, "service %s stop", guest);
        schedule_heal(nemesis, 3000, "service %s started", guest);
    }
}

static void fault_maintenance(struct nemesis *nemesis)
{
    const char *node = any_node(nemesis);
    run_command(nemesis, "maintenance %s on", node);
    schedule_heal(nemesis, 5000, "maintenance %s off", node);
}

static void fault_arm(struct nemesis *nemesis)
{
    run_command(nemesis, "disarm %s", random_below(nemesis, 2) == 0 ? "freeze" : "ignore");
    schedule_heal(nemesis, 4000, "arm");
}

static const struct {
    const char *name;
    unsigned weight;
    void (*inject)(struct nemesis *nemesis);
} faults[] = {
    {"power", 4, fault_power},
    {"network", 4, fault_network},
    {"link", 3, fault_link},
    {"partition", 2, fault_partition},
    {"pause", 5, fault_pause},
    {"kill", 4, fault_kill},
    {"service", 2, fault_service},
    {"down", 2, fault_down},
    {"disk", 2, fault_disk},
    {"etcd", 4, fault_etcd},
    {"guest", 3, fault_guest},
    {"wish", 5, fault_request},
    {"maintenance", 1, fault_maintenance},
    {"arm", 1, fault_arm},
};

const char *sim_unknown_fault(const char *kinds)
{
    while (strcmp(kinds, "all") != 0) {
        size_t length = strcspn(kinds, ",");
        size_t i = 0;
        while (i < ATL_COUNT(faults) &&
               (strlen(faults[i].name) != length || strncmp(faults[i].name, kinds, length) != 0))
            i++;
        if (i == ATL_COUNT(faults))
            return kinds;
        if (kinds[length] == '\0')
            break;
        kinds += length + 1;
    }
    return NULL;
}

static bool is_enabled(const struct nemesis *nemesis, const char *name)
{
    if (strcmp(nemesis->kinds, "all") == 0)
        return true;
    size_t length = strlen(name);
    for (const char *at = strstr(nemesis->kinds, name); at != NULL; at = strstr(at + 1, name))
        if ((at == nemesis->kinds || at[-1] == ',') && (at[length] == '\0' || at[length] == ','))
            return true;
    return false;
}

static void inject_fault(struct nemesis *nemesis)
{
    unsigned sum = 0;
    for (size_t i = 0; i < ATL_COUNT(faults); i++)
        sum += is_enabled(nemesis, faults[i].name) ? faults[i].weight : 0;
    if (sum == 0)
        return;
    uint64_t remaining = random_below(nemesis, sum);
    for (size_t i = 0; i < ATL_COUNT(faults); i++) {
        if (!is_enabled(nemesis, faults[i].name))
            continue;
        if (remaining < faults[i].weight) {
            faults[i].inject(nemesis);
            return;
        }
        remaining -= faults[i].weight;
    }
}

static sim_us next_heal(const struct nemesis *nemesis)
{
    sim_us next = SIM_FOREVER;
    for (size_t i = 0; i < nemesis->heal_count; i++)
        if (nemesis->heals[i].at < next)
            next = nemesis->heals[i].at;
    return next;
}

static void do_heals(struct nemesis *nemesis, bool all)
{
    for (size_t i = 0; i < nemesis->heal_count;) {
        if (!all && nemesis->heals[i].at > nemesis->sim->now) {
            i++;
            continue;
        }
        struct heal due = nemesis->heals[i];
        nemesis->heals[i] = nemesis->heals[--nemesis->heal_count];
        run_command(nemesis, "%s", due.command);
    }
}

ATL_PRINTF(2, 3) static void add_declaration(struct nemesis *nemesis, const char *format, ...)
{
    struct sim *sim = nemesis->sim;
    char line[256];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    atl_buf_printf(&sim->history, "%s\n", line);
    char *words[16];
    bool known = false;
    struct atl_error err = {0};
    if (sim_declare(sim, words, sim_words(line, words, ATL_COUNT(words)), &known, &err) != ATL_OK || !known)
        sim_fail(sim, "the nemesis generated an invalid declaration: %s", err.text);
}

static void declare_nodes(struct nemesis *nemesis, unsigned count)
{
    for (unsigned i = 1; i <= count; i++)
        add_declaration(nemesis, "node pve%u drift %d boot %u%s", i, (int)random_below(nemesis, 9001) - 4500,
                        (unsigned)(4 + random_below(nemesis, 6)), i == 2 ? " slow-watchdog" : "");
    if (count == 2)
        add_declaration(nemesis, "node witness witness");
}

static void declare_cluster(struct nemesis *nemesis)
{
    static const char *const policies[] = {"conditional", "freeze", "failover", "migrate"};
    struct sim *sim = nemesis->sim;
    unsigned count = (unsigned)(2 + random_below(nemesis, 4));
    atl_buf_printf(&sim->history, "seed %llu\n", (unsigned long long)sim->seed);
    declare_nodes(nemesis, count);
    add_declaration(nemesis, "set shutdown-policy %s", policies[random_below(nemesis, ATL_COUNT(policies))]);
    add_declaration(nemesis, "set rebalance-on-start %u", (unsigned)random_below(nemesis, 2));
    unsigned guests = (unsigned)(3 + random_below(nemesis, 5));
    for (unsigned i = 0; i < guests; i++)
        add_declaration(nemesis,
                        "resource %s:%u pve%u max-restart 5 max-relocate 5 move-takes %.1f failback %u",
                        i % 3 == 2 ? "ct" : "vm", 100 + i, 1 + (unsigned)random_below(nemesis, count),
                        (double)(5 + random_below(nemesis, 40)) / 10, (unsigned)random_below(nemesis, 2));
    switch (random_below(nemesis, 5)) {
    case 0:
        add_declaration(nemesis, "rule apart resource-affinity vm:100,vm:101 negative");
        break;
    case 1:
        add_declaration(nemesis, "rule together resource-affinity vm:100,vm:101 positive");
        break;
    case 2:
        add_declaration(nemesis, "rule near node-affinity vm:100 pve1:2,pve2:1");
        break;
    case 3:
        add_declaration(nemesis, "rule only node-affinity vm:100 pve1,pve2 strict");
        break;
    default:
        break;
    }
}

static void repair_node(struct nemesis *nemesis, const struct sim_node *node, int round)
{
    if (node->is_shutting_down && round == 2) /* the shutdown takes too long */
        run_command(nemesis, "power %s off", node->name);
    if (node->power == SIM_OFF)
        run_command(nemesis, "power %s on", node->name);
    if (node->witness)
        return;
    bool up = node->power == SIM_UP && !node->is_shutting_down;
    if (up && !node->runs[SIM_LRM].alive)
        run_command(nemesis, "lrm %s start", node->name);
    if (up && !node->runs[SIM_CRM].alive)
        run_command(nemesis, "crm %s start", node->name);
    if (round >= 1) /* repeated, because the request fails without quorum */
        run_command(nemesis, "maintenance %s off", node->name);
}

/* Repairs the cluster as an operator would, waits for it to recover and checks the result. */
static void repair_and_check(struct nemesis *nemesis)
{
    struct sim *sim = nemesis->sim;
    do_heals(nemesis, true);
    for (int i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        run_command(nemesis, "resume %s all", node->name);
        run_command(nemesis, "resume %s lrm", node->name);
        run_command(nemesis, "resume %s crm", node->name);
        run_command(nemesis, "resume %s mux", node->name);
    }
    for (int round = 0; round < 5 && sim->failure[0] == '\0'; round++) {
        for (int i = 0; i < sim->node_count; i++)
            repair_node(nemesis, &sim->nodes[i], round);
        if (round >= 1)
            run_command(nemesis, "arm");
        sim_run_until(sim, sim->now + SETTLE_S * SIM_SECOND / 5);
    }
    sim->faults_over = true;
    if (sim->failure[0] == '\0')
        sim_check_end(sim);
}

void sim_nemesis(struct sim *sim, uint64_t steps, const char *kinds)
{
    struct nemesis nemesis = {.sim = sim, .kinds = kinds};
    declare_cluster(&nemesis);
    sim_begin(sim);
    sim_run_until(sim, 5 * SIM_SECOND);
    sim_us next = sim->now;
    while (sim->failure[0] == '\0' && sim->counts.steps < steps) {
        sim_us heal_at = next_heal(&nemesis);
        sim_run_until(sim, heal_at < next ? heal_at : next);
        if (sim->failure[0] != '\0')
            return;
        do_heals(&nemesis, false);
        if (sim->now < next)
            continue;
        inject_fault(&nemesis);
        next = sim->now + (sim_us)(50 + random_below(&nemesis, 2500)) * SIM_MS;
    }
    if (sim->failure[0] == '\0')
        repair_and_check(&nemesis);
}
