/*
 * Follows up the containers that have ended by themselves: counts the end, notifies, and applies `restart`.
 * All state is in the container's run folder (drivers/lxc.h), so a restart of the agent changes nothing.
 */
#include <stdlib.h>
#include <string.h>

#include "ct/ct.h"
#include "guest/guest.h"
#include "guest/ha.h"
#include "pure/base/text.h"
#include "service/notify.h"

constexpr atl_ns END_PERIOD = 250 * ATL_MS;

struct compute_ct_ended {
    struct compute_ct_ended *next;
    struct compute_ct_module *module;
    uint32_t vmid;
    struct atl_timer *timer;
};

static bool is_restarted(const struct compute_ct_module *module, uint32_t vmid,
                         const struct compute_ct_doc *doc, const struct compute_ct_end *end)
{
    return compute_ct_restarts_after(doc->now->config, end) && !doc->now->config->template_ &&
           !compute_ha_managed(module->compute, &compute_ct_kind, vmid);
}

bool compute_ct_awaits_restart(struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    struct compute_ct_end end;
    return compute_ct_read_end(compute_ct_folder(&module->host, vmid, &arena), &end) &&
           compute_ct_refresh_guest(module, vmid) == NULL &&
           compute_ct_load_doc(module, vmid, &arena, &doc, NULL) == ATL_OK &&
           is_restarted(module, vmid, &doc, &end);
}

uint32_t compute_ct_choose_probation(const struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_end end;
    return compute_ct_read_end(compute_ct_folder(&module->host, vmid, &arena), &end) &&
                   end.ran_s < COMPUTE_CT_STABLE_S &&
                   compute_ha_managed(module->compute, &compute_ct_kind, vmid)
               ? COMPUTE_CT_STABLE_S
               : 0;
}

/* The text has nothing of the log, because its readers need no privilege on the guest. */
static void notify_of_end(const struct compute_ct_module *module, uint32_t vmid,
                          const struct compute_ct_doc *doc, const struct compute_ct_end *end)
{
    struct atl_arena *arena = doc->arena;
    const struct atl_notification notification = {
        .id = atl_arena_format(arena, "guest-ended-%" PRIu32 "-%" PRId64, vmid, end->time),
        .type = "guest",
        .is_error = true,
        .title = atl_arena_format(arena, "Container %" PRIu32 " (%s) has ended with exit code %" PRIu32, vmid,
                                  doc->now->config->hostname ?: "no name", end->code),
        .body = atl_arena_format(
            arena, "It ran for %" PRId64 " s. %s'atoll logs %" PRIu32 "' shows its output.", end->ran_s,
            is_restarted(module, vmid, doc, end) ? "Atoll starts it again, with growing pauses. " : "",
            vmid)};
    atl_notification_send(module->compute->bus, &notification);
}

/* Returns the time until the next look, or 0 if nothing is left to do. */
static atl_ns follow_up_end(struct compute_ct_module *module, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = compute_ct_folder(&module->host, vmid, &arena);
    const atl_ns now = atl_clock_monotonic();
    struct compute_ct_doc doc;
    struct compute_ct_end end;
    if (!compute_ct_read_end(folder, &end) || compute_ct_refresh_guest(module, vmid) != NULL)
        return 0;
    if (compute_guest_has_active_task(module->compute, vmid) || compute_ct_is_preparing(module, vmid))
        return 4 * END_PERIOD;
    if (compute_ct_load_doc(module, vmid, &arena, &doc, NULL) != ATL_OK) {
        compute_ct_forget_end(folder);
        return 0;
    }
    if (compute_ct_doc_lock(&doc) != NULL)
        return 20 * END_PERIOD;

    struct compute_ct_restarts restarts = compute_ct_read_restarts(folder);
    const bool is_new = restarts.counted != end.time;
    const bool starts_again = is_restarted(module, vmid, &doc, &end);
    if (compute_ct_count_end(&restarts, &end) && (starts_again || compute_ct_is_application(doc.now->config)))
        notify_of_end(module, vmid, &doc, &end);
    if (starts_again && restarts.due == 0) {
        restarts.streak += !is_new; /* the last start has failed before process 1 */
        restarts.due = now + compute_ct_restart_pause_s(&restarts) * ATL_SECOND;
    }
    const bool is_due = starts_again && restarts.due <= now;
    restarts.count += is_due;
    restarts.due = is_due ? 0 : restarts.due;
    compute_ct_write_restarts(folder, &restarts);
    if (is_due)
        compute_ct_prepare_internal_start(module, vmid);
    return !starts_again ? 0 : is_due ? END_PERIOD : restarts.due - now;
}

static void drop_ended(struct compute_ct_ended *ended)
{
    struct compute_ct_ended **link = &ended->module->ended;
    while (*link != ended)
        link = &(*link)->next;
    *link = ended->next;
    atl_timer_free(ended->timer);
    free(ended);
}

static void on_end_due(void *user)
{
    struct compute_ct_ended *ended = user;
    ended->timer = NULL; /* it has freed itself */
    const atl_ns pause = follow_up_end(ended->module, ended->vmid);
    if (pause > 0)
        ended->timer = atl_loop_timer(ended->module->compute->loop, pause, 0, on_end_due, ended);
    else
        drop_ended(ended);
}

void compute_ct_watch_end(struct compute_ct_module *module, uint32_t vmid)
{
    struct compute_ct_ended *ended = module->ended;
    while (ended != NULL && ended->vmid != vmid)
        ended = ended->next;
    if (ended != NULL && ended->timer == NULL) /* its own look has caused this call */
        return;
    if (ended == NULL) {
        ended = atl_new0(struct compute_ct_ended);
        *ended = (struct compute_ct_ended){.next = module->ended, .module = module, .vmid = vmid};
        module->ended = ended;
    }
    atl_timer_free(ended->timer);
    ended->timer = atl_loop_timer(module->compute->loop, END_PERIOD, 0, on_end_due, ended);
}

void compute_ct_free_ends(struct compute_ct_module *module)
{
    while (module->ended != NULL)
        drop_ended(module->ended);
}

void compute_ct_add_process_status(struct compute_ct_module *module, const struct compute_ct_doc *doc,
                                   Atoll__Lxc__V1__GetStatusReply *reply)
{
    const Atoll__Lxc__V1__Config *config = doc->now->config;
    const char *folder = compute_ct_folder(&module->host, reply->vmid, doc->arena);
    const bool runs = compute_ct_find_guest(module, reply->vmid) != NULL;
    const bool has_policy = config->restart != NULL && strcmp(config->restart, "no") != 0;
    struct compute_ct_end end;
    reply->image = config->oci != NULL ? config->oci->image : NULL;
    if (runs)
        reply->health =
            atl_arena_copy_text(doc->arena, compute_health_to_text(compute_ct_read_health(folder)));
    reply->has_restarts = has_policy;
    reply->restarts = has_policy ? compute_ct_read_restarts(folder).count : 0;
    if (runs || (!has_policy && !compute_ct_is_application(config)) || !compute_ct_read_end(folder, &end))
        return;
    reply->has_exitcode = true;
    reply->exitcode = end.code;
    if (is_restarted(module, reply->vmid, doc, &end))
        reply->qmpstatus = atl_arena_strdup(doc->arena, "restarting");
}
