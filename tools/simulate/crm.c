/* The simulated shell of ha-crm: builds the view, runs the core and sends its transactions one at a time. */
#include "services/ha-crm/core/crm.h"

#include <fcntl.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "io/fs.h"
#include "sim.h"

static void *read_message(const struct sim_node *node, uint32_t key, Atoll__Bus__V1__Revision **ret_revision)
{
    const struct sim_value *value = sim_file(node, key);
    if (value == NULL)
        return NULL;
    *ret_revision = (Atoll__Bus__V1__Revision *)(uintptr_t)&value->revision;
    return value->message;
}

static uint64_t number_of(const struct sim_node *node, uint32_t key)
{
    const struct sim_value *value = sim_file(node, key);
    return value == NULL ? 0 : value->revision.number;
}

/* Milliseconds since this node first saw the current revisions of the two files. */
static uint64_t seen_since(const struct sim_node *node, const uint32_t keys[2], uint64_t numbers[2],
                           uint64_t *since, uint64_t now_ms)
{
    uint64_t lock = number_of(node, keys[0]);
    uint64_t heartbeat = number_of(node, keys[1]);
    if (*since == 0 || lock != numbers[0] || heartbeat != numbers[1]) {
        numbers[0] = lock;
        numbers[1] = heartbeat;
        *since = now_ms;
    }
    return now_ms - *since;
}

static void fill_load(const struct sim *sim, const struct sim_node *node, Atoll__Ha__V1__NodeView *view)
{
    view->has_cpu_used = view->has_memory_used = true;
    pb_ha_node_view_set_cpus(view, node->cpus);
    pb_ha_node_view_set_memory(view, node->memory);
    for (int i = 0; i < sim->guest_count; i++) {
        const struct sim_guest *guest = &sim->guests[i];
        if ((guest->running >> node->index & 1) == 0)
            continue;
        view->cpu_used += guest->cpu_used;
        view->memory_used += guest->memory_used;
    }
    pb_ha_node_view_set_pressure(view, view->cpu_used > node->cpus ? 1 - node->cpus / view->cpu_used : 0);
}

static void fill_node(struct sim *sim, struct sim_node *self, int i, uint64_t now_ms,
                      Atoll__Ha__V1__NodeView *view)
{
    struct sim_crm *crm = &self->crm;
    struct sim_node *node = &sim->nodes[i];
    *view = pb_ha_node_view();
    view->name = node->name;
    pb_ha_node_view_set_member(view, (self->members >> i & 1) != 0);
    view->lock = read_message(self, sim->key_lock[i], &view->lock_revision);
    view->heartbeat = read_message(self, sim->key_heartbeat[i], &view->heartbeat_revision);
    view->report = read_message(self, sim->key_lrm[i], &view->report_revision);
    view->record = read_message(self, sim->key_node[i], &view->record_revision);
    const uint32_t keys[2] = {sim->key_lock[i], sim->key_heartbeat[i]};
    pb_ha_node_view_set_unchanged_ms(
        view, seen_since(self, keys, crm->lock_number[i], &crm->lock_seen_ms[i], now_ms));
    uint64_t report = number_of(self, sim->key_lrm[i]);
    if (crm->report_seen_ms[i] == 0 || report != crm->report_number[i]) {
        crm->report_number[i] = report;
        crm->report_seen_ms[i] = now_ms;
    }
    pb_ha_node_view_set_report_age_ms(view, now_ms - crm->report_seen_ms[i]);
    pb_ha_node_view_set_can_power_off(view, node->can_power_off);
    pb_ha_node_view_set_power_off(view,
                                  view->lock != NULL && crm->power_lock[i] == view->lock_revision->number);
    fill_load(sim, node, view);
}

static Atoll__Ha__V1__GuestView *build_guest_view(struct sim *sim, struct sim_node *self, int i,
                                                  struct atl_arena *arena)
{
    struct sim_guest *guest = &sim->guests[i];
    int owner = self->copy.owner[i];
    if (owner < 0)
        return NULL;
    auto view = pb_ha_guest_view_new(arena);
    view->vmid = guest->vmid;
    view->type = guest->type;
    view->node = sim->nodes[owner].name;
    (void)read_message(self, guest->key_file[owner], &view->revision);
    pb_ha_guest_view_set_running(view, (guest->running >> owner & 1) != 0);
    pb_ha_guest_view_set_cpus(view, guest->cpus);
    pb_ha_guest_view_set_memory(view, guest->memory);
    pb_ha_guest_view_set_cpu_used(view, view->running ? guest->cpu_used : 0);
    pb_ha_guest_view_set_memory_used(view, view->running ? guest->memory_used : 0);
    pb_ha_guest_view_set_bound(view, guest->bound);
    if (guest->local) {
        pb_ha_guest_view_set_disks_on(view, "'local'");
        view->disk_node = atl_arena_array(arena, char *, 1);
        view->disk_node[view->n_disk_node++] = sim->nodes[guest->disk_node].name;
    }
    view->resource = guest->managed ? &guest->resource : NULL;
    view->service = read_message(self, guest->key_record, &view->service_revision);
    return view;
}

static void fill_guests(struct sim *sim, struct sim_node *self, struct atl_arena *arena,
                        Atoll__Ha__V1__ManagerView *view)
{
    view->guest = atl_arena_array(arena, Atoll__Ha__V1__GuestView *, (size_t)sim->guest_count + 1);
    view->orphan = atl_arena_array(arena, Atoll__Ha__V1__ResourceRecord *, (size_t)sim->guest_count + 1);
    view->orphan_sid = atl_arena_array(arena, char *, (size_t)sim->guest_count + 1);
    for (int i = 0; i < sim->guest_count; i++) {
        Atoll__Ha__V1__GuestView *guest = build_guest_view(sim, self, i, arena);
        if (guest != NULL)
            view->guest[view->n_guest++] = guest;
        Atoll__Bus__V1__Revision *revision = NULL;
        Atoll__Ha__V1__ResourceRecord *record = read_message(self, sim->guests[i].key_record, &revision);
        if (record != NULL && (guest == NULL || guest->resource == NULL)) {
            view->orphan[view->n_orphan++] = record;
            view->orphan_sid[view->n_orphan_sid++] = sim->guests[i].sid;
        }
    }
}

static void fill_requests(struct sim *sim, struct sim_node *self, struct atl_arena *arena,
                          Atoll__Ha__V1__ManagerView *view)
{
    const struct sim_tree *tree = &sim->tree;
    view->request = atl_arena_array(arena, Atoll__Ha__V1__RequestView *, tree->request_count + 1);
    for (size_t i = 0; i < tree->request_count; i++) {
        Atoll__Bus__V1__Revision *revision = NULL;
        Atoll__Ha__V1__Request *request = read_message(self, tree->requests[i], &revision);
        if (request == NULL)
            continue;
        auto entry = pb_ha_request_view_new(arena);
        entry->id = strrchr(tree->keys[tree->requests[i]].path, '/') + 1;
        entry->request = request;
        entry->revision = revision;
        view->request[view->n_request++] = entry;
    }
}

static void build_view(struct sim *sim, struct sim_node *self, struct atl_arena *arena,
                       Atoll__Ha__V1__ManagerView *view)
{
    struct sim_crm *crm = &self->crm;
    uint64_t now_ms = sim_local_ms(sim, self);
    *view = pb_ha_manager_view();
    view->self = self->name;
    view->incarnation = self->runs[SIM_CRM].run;
    pb_ha_manager_view_set_quorate(view, self->quorate);
    pb_ha_manager_view_set_ending(view, crm->ending);
    view->manager = read_message(self, sim->key_manager, &view->manager_revision);
    view->manager_heartbeat =
        read_message(self, sim->key_manager_heartbeat, &view->manager_heartbeat_revision);
    const uint32_t keys[2] = {sim->key_manager, sim->key_manager_heartbeat};
    pb_ha_manager_view_set_manager_unchanged_ms(
        view, seen_since(self, keys, crm->manager_number, &crm->manager_seen_ms, now_ms));
    view->node = atl_arena_array(arena, Atoll__Ha__V1__NodeView *, (size_t)sim->node_count);
    Atoll__Ha__V1__NodeView *nodes = atl_arena_array(arena, Atoll__Ha__V1__NodeView, (size_t)sim->node_count);
    for (int i = 0; i < sim->node_count; i++) {
        if (sim->nodes[i].witness)
            continue;
        fill_node(sim, self, i, now_ms, &nodes[i]);
        view->node[view->n_node++] = &nodes[i];
    }
    fill_guests(sim, self, arena, view);
    fill_requests(sim, self, arena, view);
    view->rule = sim->rules;
    view->n_rule = sim->rule_count;
    view->group = sim->groups;
    view->n_group = sim->group_count;
    view->settings = &sim->settings;
    view->arm = read_message(self, sim->key_arm, &view->arm_revision);
    pb_ha_manager_view_set_wall(view, sim->now / SIM_SECOND);
    Atoll__Bus__V1__Revision *revision = NULL;
    Atoll__Ha__V1__Moves *moves = read_message(self, sim->key_moves, &revision);
    view->n_recent = moves == NULL ? 0 : moves->n_move;
    view->recent = moves == NULL ? NULL : moves->move;
    pb_ha_manager_view_set_balance_idle_ms(view, now_ms - crm->balance_ms);
    pb_ha_manager_view_set_unbalanced_ms(view, crm->unbalanced_ms == 0 ? 0 : now_ms - crm->unbalanced_ms);
}

static void save_view(const struct sim *sim, struct sim_node *node, Atoll__Ha__V1__ManagerView *view)
{
    char path[512];
    auto saved = pb_ha_saved();
    saved.manager = view;
    pb_ha_saved_set_wall_ms(&saved, sim->now / SIM_MS);
    (void)snprintf(path, sizeof path, "%s/%s.crm", sim->options.save, node->name);
    size_t length = atoll__ha__v1__saved__get_packed_size(&saved);
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(length + 1);
    (void)atoll__ha__v1__saved__pack(&saved, bytes);
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0666};
    (void)atl_fs_write(path, bytes, length, &options, NULL); /* the simulation continues without the file */
}

/* Logs a decision only if the previous round did not have it. */
static void log_decisions(struct sim *sim, struct sim_node *node, const Atoll__Ha__V1__ManagerPlan *plan)
{
    struct sim_crm *crm = &node->crm;
    char all[sizeof crm->last] = "";
    size_t used = 0;
    for (size_t i = 0; i < plan->n_decision; i++) {
        const Atoll__Ha__V1__Decision *decision = plan->decision[i];
        const char *about = decision->sid != NULL    ? decision->sid
                            : decision->node != NULL ? decision->node
                                                     : "-";
        char line[SIM_TEXT];
        (void)snprintf(line, sizeof line, "%s: %s|", about, decision->what);
        if (strstr(crm->last, line) == NULL)
            sim_log(sim, node->name, "crm", "%s: %s%s%s%s", about, decision->what,
                    decision->why != NULL ? " (" : "", decision->why != NULL ? decision->why : "",
                    decision->why != NULL ? ")" : "");
        if (used + strlen(line) < sizeof all)
            used += (size_t)snprintf(all + used, sizeof all - used, "%s", line);
    }
    (void)snprintf(crm->last, sizeof crm->last, "%s", all);
}

void sim_crm_forget(struct sim *sim, struct sim_node *node)
{
    sim_memory_unref(sim, node->crm.memory);
    node->crm.memory = NULL;
    node->crm.plan = NULL;
    node->crm.call = 0;
}

/* Sends the next transaction, or finishes the plan after the last one. */
static void send_next_txn(struct sim *sim, struct sim_node *node)
{
    struct sim_crm *crm = &node->crm;
    if (crm->next_txn >= crm->plan->n_txn) {
        bool ended = crm->plan_ends;
        sim_crm_forget(sim, node);
        if (ended) {
            bool again = node->runs[SIM_CRM].should_run;
            sim_log(sim, node->name, "crm", "ended");
            sim_process_end(sim, node, SIM_CRM);
            if (again)
                sim_process_start(sim, node, SIM_CRM);
        }
        return;
    }
    crm->call = sim_call_send(sim, node, SIM_CRM, crm->memory, crm->plan->txn[crm->next_txn++])->id;
}

static void request_power_off(struct sim *sim, struct sim_node *node, const Atoll__Ha__V1__ManagerPlan *plan)
{
    for (size_t i = 0; i < plan->n_power_off; i++) {
        const struct sim_node *target = sim_node_find(sim, plan->power_off[i]);
        if (target == NULL || !target->can_power_off || node->crm.power_requested[target->index])
            continue;
        node->crm.power_requested[target->index] = true;
        sim_push(sim, sim_between(sim, SIM_SECOND, 2 * SIM_SECOND),
                 (struct sim_event){.kind = SIM_POWERED,
                                    .node = node->index,
                                    .guard = node->runs[SIM_CRM].run,
                                    .value = (uint64_t)target->index});
    }
}

void sim_crm_round(struct sim *sim, struct sim_node *node)
{
    struct sim_crm *crm = &node->crm;
    crm->round_due = false;
    if (crm->plan != NULL || node->copy.number < crm->awaited_revision)
        return;
    struct sim_memory *memory = sim_memory_new(sim);
    Atoll__Ha__V1__ManagerView view;
    build_view(sim, node, &memory->arena, &view);
    const Atoll__Ha__V1__ManagerPlan *plan = crm_round(&view, &memory->arena);
    if (sim->options.save != NULL)
        save_view(sim, node, &view);
    if (plan->n_advice > 0)
        crm->balance_ms = sim_local_ms(sim, node);
    if (!plan->unbalanced)
        crm->unbalanced_ms = 0;
    else if (crm->unbalanced_ms == 0)
        crm->unbalanced_ms = sim_local_ms(sim, node);
    crm->master = plan->state != NULL && strcmp(plan->state, "master") == 0;
    if (plan->n_decision > 0 || crm->last[0] != '\0')
        log_decisions(sim, node, plan);
    request_power_off(sim, node, plan);
    if (plan->n_txn == 0 && !crm->ending) {
        sim_memory_unref(sim, memory);
        return;
    }
    crm->memory = memory;
    crm->plan = plan;
    crm->next_txn = 0;
    crm->plan_ends = view.ending;
    send_next_txn(sim, node);
}

void sim_crm_wake(struct sim *sim, struct sim_node *node)
{
    if (!node->runs[SIM_CRM].alive || node->crm.round_due || !(node->crm.master || node->crm.ending))
        return;
    node->crm.round_due = true;
    sim_push(
        sim, 5 * SIM_MS,
        (struct sim_event){.kind = SIM_ROUND_CRM, .node = node->index, .guard = node->runs[SIM_CRM].run});
}

void sim_crm_reply(struct sim *sim, struct sim_node *node, const struct sim_call *call)
{
    struct sim_crm *crm = &node->crm;
    if (crm->call != call->id)
        return;
    crm->call = 0;
    if (call->outcome != SIM_UNKNOWN)
        crm->awaited_revision = call->number;
    if (call->outcome == SIM_DONE) {
        send_next_txn(sim, node);
        return;
    }
    sim_crm_forget(sim, node);
    sim_crm_wake(sim, node);
}

void sim_crm_timeout(struct sim *sim, struct sim_node *node, uint64_t call)
{
    if (!node->runs[SIM_CRM].alive || node->crm.call != call)
        return;
    sim_crm_forget(sim, node);
    sim_crm_wake(sim, node);
}
