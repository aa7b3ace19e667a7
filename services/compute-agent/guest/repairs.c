/* The one loop that starts the repairs of interrupted operations; see repairs.h. */
#include "guest/repairs.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/repairs.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "core/guest/repairs.h"
#include "guest/task.h"
#include "io/log.h"
#include "io/random.h"
#include "tree/txn.h"

static const atl_ns tick_period = 500 * ATL_MS;
static const atl_ns look_period = 2 * ATL_SECOND; /* for a guest with a living operation */
static const atl_ns storage_period = 3 * ATL_SECOND;

/* A guest that the loop looks at. */
struct suspect {
    struct suspect *next;
    uint32_t vmid;
    atl_ns look_at;
    atl_ns changed_at;                /* of its file; 0: before the agent started */
    struct atl_revision locked_since; /* zero: the file has no lock */
    bool is_living;                   /* the last look has found a living operation */
    char repair[ATL_UPID_MAX];        /* the running repair */
    struct compute_repair_state state;
};

struct followed_kind {
    struct compute_repairs *repairs;
    const struct compute_guest_kind *kind;
    struct compute_guest_info_table *infos;
};

struct compute_repairs {
    struct compute_agent *compute;
    struct {
        compute_finder_fn *fn;
        void *self;
    } finders[COMPUTE_FINDERS];
    struct followed_kind kinds[2];
    size_t kind_count;
    struct suspect *suspects;
    bool has_begun;
    bool is_looking;
    struct atl_timer *timer; /* NULL while there is no suspect */
    struct atl_call *storage_call;
    atl_ns storages_due_at;
    size_t silent_storages;
};

static void on_tick(void *user);

static struct suspect *find_suspect(const struct compute_repairs *repairs, uint32_t vmid)
{
    struct suspect *suspect = repairs->suspects;
    while (suspect != NULL && suspect->vmid != vmid)
        suspect = suspect->next;
    return suspect;
}

/* Returns the guest's record, which the next tick looks at. */
static struct suspect *add_suspect(struct compute_repairs *repairs, uint32_t vmid)
{
    struct suspect *suspect = find_suspect(repairs, vmid);
    if (suspect == NULL) {
        suspect = atl_new0(struct suspect);
        suspect->next = repairs->suspects;
        suspect->vmid = vmid;
        repairs->suspects = suspect;
    }
    suspect->look_at = 0;
    if (repairs->timer == NULL)
        repairs->timer = atl_loop_timer(repairs->compute->loop, tick_period, tick_period, on_tick, repairs);
    return suspect;
}

/* --- one look at a guest --- */

static void list_own_tasks(struct compute_survey *survey)
{
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    if (survey->vmid != 0)
        atl_task_list(survey->compute->reader, &(const struct atl_upid_filter){.id = survey->id},
                      survey->arena, &tasks, &count, &(size_t){0});
    survey->tasks = tasks;
    for (size_t i = 0; i < count; i++) {
        const char *type = tasks[i].parts.type;
        if (!compute_task_is_own(type) || compute_task_is_console(type) || compute_task_only_waits(type))
            continue;
        survey->has_active_task |= tasks[i].state != ATL_TASK_STOPPED;
        tasks[survey->task_count++] = tasks[i];
    }
}

static struct compute_survey survey_guest(const struct compute_repairs *repairs,
                                          const struct suspect *suspect, struct atl_arena *arena)
{
    struct compute_survey survey = {
        .compute = repairs->compute,
        .arena = arena,
        .vmid = suspect->vmid,
        .id = suspect->vmid != 0 ? atl_arena_format(arena, "%" PRIu32, suspect->vmid) : "",
        .locked_since = suspect->locked_since,
        .rested = suspect->changed_at != 0 ? atl_clock_monotonic() - suspect->changed_at : INT64_MAX};
    for (size_t i = 0; survey.file == NULL && i < repairs->kind_count; i++) {
        const struct compute_guest_info *info = compute_guest_info_find(repairs->kinds[i].infos, survey.vmid);
        survey.file = compute_guest_file(survey.compute, repairs->kinds[i].kind, survey.vmid);
        survey.kind = survey.file != NULL ? repairs->kinds[i].kind : NULL;
        survey.lock = survey.file != NULL && info != NULL ? info->lock : NULL;
    }
    list_own_tasks(&survey);
    return survey;
}

static void on_reservation_removed(const struct atl_txn_result *result, void *)
{
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_ERROR, "clean-up-failed", "cannot remove a reservation: %s", result->error.text);
}

static void remove_reservation(const struct compute_survey *survey)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, survey->file->path, survey->file->revision);
    atl_txn_delete(&txn, survey->file->path);
    txn.patient = true;
    atl_txn_send(survey->compute->bus, &txn, 0, on_reservation_removed, NULL);
}

static void start_repair(struct suspect *suspect, const struct compute_survey *survey,
                         const struct compute_repair *repair)
{
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    struct atl_error error = {0};
    const struct atl_task_start start = {.type = repair->type,
                                         .id = survey->id,
                                         .user = "root@pam",
                                         .spec = repair->spec,
                                         .request_id = request_id};
    atl_log(ATL_NOTICE, "clean-up",
            "the operation '%s' of guest %" PRIu32 " was interrupted, settling it (%s)", repair->operation,
            survey->vmid, repair->origin);
    atl_random_bytes_or_abort(request_id, sizeof request_id);
    if (repair->type == NULL) { /* it counts as failed, so that it is repeated while the file exists */
        remove_reservation(survey);
        compute_repair_ended(&suspect->state, "the reservation is being removed", atl_clock_monotonic());
    } else if (atl_task_start(repair->spool ?: survey->compute->tasks, &start, suspect->repair, &error) !=
               ATL_OK) {
        atl_log(ATL_ERROR, "clean-up-failed", "cannot start %s for guest %" PRIu32 ": %s", repair->type,
                survey->vmid, error.text);
        compute_repair_ended(&suspect->state, error.text, atl_clock_monotonic());
    }
    atl_loop_note_progress(survey->compute->loop); /* the first round may start a task for each guest */
}

/* Asks all finders. While a repair runs, their answers would describe that repair, so the look waits for its
 * end. */
static void look_at(struct compute_repairs *repairs, struct suspect *suspect)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const atl_ns now = atl_clock_monotonic();
    suspect->look_at = now + look_period;
    if (suspect->state.running[0] != '\0')
        return;
    struct compute_survey survey = survey_guest(repairs, suspect, &arena);
    suspect->is_living = false;
    compute_repair_begin_look(&suspect->state);
    for (size_t i = 0; i < COMPUTE_FINDERS; i++) {
        struct compute_repair repair = {0};
        const enum compute_finding finding =
            repairs->finders[i].fn != NULL
                ? repairs->finders[i].fn(repairs->finders[i].self, &survey, &repair)
                : COMPUTE_FOUND_NOTHING;
        survey.is_unsettled |= finding != COMPUTE_FOUND_NOTHING;
        suspect->is_living |= finding == COMPUTE_FOUND_LIVING;
        if (finding == COMPUTE_FOUND_UNFINISHED &&
            compute_repair_note(&suspect->state, repair.operation, repair.origin, now))
            start_repair(suspect, &survey, &repair);
    }
    if (!suspect
             ->is_living) /* otherwise a finder may have passed over an operation whose repairs have failed */
        compute_repair_end_look(&suspect->state);
    if (suspect->is_living && survey.rested < look_period)
        suspect->look_at = now + tick_period;
    else if (!suspect->is_living && suspect->state.running[0] == '\0')
        suspect->look_at = compute_repair_next_due(&suspect->state);
}

static bool is_cleared(const struct suspect *suspect)
{
    return suspect->look_at == INT64_MAX && suspect->state.count == 0 && suspect->locked_since.number == 0;
}

/* Looks at the guests that are due. A start of a task can lead here again, and then the next tick does it. */
static void look_at_due(struct compute_repairs *repairs)
{
    if (!repairs->has_begun || repairs->is_looking)
        return;
    repairs->is_looking = true;
    for (struct suspect *suspect = repairs->suspects; suspect != NULL; suspect = suspect->next)
        if (suspect->look_at <= atl_clock_monotonic())
            look_at(repairs, suspect);
    for (struct suspect **link = &repairs->suspects; *link != NULL;) {
        struct suspect *suspect = *link;
        if (is_cleared(suspect)) {
            *link = suspect->next;
            free(suspect);
        } else {
            link = &suspect->next;
        }
    }
    repairs->is_looking = false;
}

/* --- what makes the loop look --- */

static void wake_all(struct compute_repairs *repairs)
{
    for (struct suspect *suspect = repairs->suspects; suspect != NULL; suspect = suspect->next) {
        compute_repair_wake(&suspect->state);
        if (suspect->state.count > 0)
            suspect->look_at = 0;
    }
}

static void on_storages_listed(const struct atl_reply *reply, void *user)
{
    struct compute_repairs *repairs = user;
    const Atoll__Storage__V1__ListOfGuestReply *list = (const void *)reply->output;
    const size_t silent = reply->code == ATL_OK ? list->n_unread_storage : SIZE_MAX;
    repairs->storage_call = NULL;
    repairs->storages_due_at = atl_clock_monotonic() + storage_period;
    if (silent < repairs->silent_storages)
        wake_all(repairs);
    repairs->silent_storages = silent;
}

/* While a repair has failed, asks which storages are silent, so that their return ends the pause. */
static void watch_storages(struct compute_repairs *repairs)
{
    auto request = pb_storage_list_of_guest_request();
    for (const struct suspect *suspect = repairs->suspects; suspect != NULL; suspect = suspect->next)
        for (size_t i = 0; suspect->vmid != 0 && i < suspect->state.count; i++)
            if (suspect->state.items[i].failures > 0)
                request.vmid = suspect->vmid;
    if (request.vmid != 0 && repairs->storage_call == NULL &&
        atl_clock_monotonic() >= repairs->storages_due_at)
        repairs->storage_call = atl_bus_call(repairs->compute->bus, &atl_rpc_storage_v1_Volumes_ListOfGuest,
                                             &request.base, NULL, on_storages_listed, repairs);
}

static void on_tick(void *user)
{
    struct compute_repairs *repairs = user;
    bool waits = repairs->storage_call != NULL;
    look_at_due(repairs);
    watch_storages(repairs);
    for (const struct suspect *suspect = repairs->suspects; suspect != NULL; suspect = suspect->next)
        waits |= suspect->look_at != INT64_MAX;
    if (!waits) /* an idle node has no tick */
        atl_timer_free(ATL_STEAL(repairs->timer));
}

static void on_guest_changed(uint32_t vmid, bool is_new, void *user)
{
    const struct followed_kind *followed = user;
    struct compute_repairs *repairs = followed->repairs;
    const struct compute_guest_info *info = compute_guest_info_find(followed->infos, vmid);
    const struct atl_file *file = compute_guest_file(repairs->compute, followed->kind, vmid);
    const bool is_locked = info != NULL && info->lock != NULL && file != NULL;
    if (!is_locked && find_suspect(repairs, vmid) == NULL)
        return;
    struct suspect *suspect = add_suspect(repairs, vmid);
    suspect->changed_at = repairs->has_begun ? atl_clock_monotonic() : 0;
    if (!is_locked || suspect->locked_since.number == 0)
        suspect->locked_since = is_locked ? file->revision : (struct atl_revision){0};
    /* Only a guest that arrives with another node's operation is urgent. Most changes are steps of a task. */
    if (!is_new || compute_guest_lock_is(is_locked ? info->lock : NULL, "create"))
        suspect->look_at = atl_clock_monotonic() + tick_period / 2;
}

static void watch_failed_tasks(struct compute_repairs *repairs)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    atl_task_list(repairs->compute->reader, &(const struct atl_upid_filter){.errors = true}, &arena, &tasks,
                  &count, &(size_t){0});
    for (size_t i = 0; i < count; i++)
        if (compute_task_is_own(tasks[i].parts.type))
            (void)add_suspect(repairs, compute_task_guest(&tasks[i]));
}

static void on_batch(void *user)
{
    struct compute_repairs *repairs = user;
    if (!repairs->has_begun && repairs->compute->tasks != NULL &&
        atl_tree_cache_ready(repairs->compute->tree_cache)) {
        repairs->has_begun = true;
        watch_failed_tasks(repairs);
    }
    look_at_due(repairs);
}

static void on_storages_changed(const char *, const struct atl_file *, void *user)
{
    wake_all(user);
}

void compute_repairs_task_ended(struct compute_agent *compute, const struct atl_task_info *info)
{
    struct compute_repairs *repairs = compute->repairs;
    const bool has_failed = !compute_task_succeeded(info);
    const uint32_t vmid = compute_task_guest(info);
    if (info->outcome == ATL_OUTCOME_INTERRUPTED)
        compute_guest_release_dead_locks(compute->bus, info);
    struct suspect *suspect = has_failed ? add_suspect(repairs, vmid) : find_suspect(repairs, vmid);
    if (suspect != NULL && suspect->state.running[0] != '\0' && strcmp(suspect->repair, info->upid) == 0)
        compute_repair_ended(&suspect->state, has_failed ? info->exit : NULL, atl_clock_monotonic());
    else if (suspect != NULL && !compute_task_is_console(info->parts.type))
        compute_repair_wake(&suspect->state); /* a stop, for example, may have removed the cause */
    if (suspect == NULL || (!has_failed && suspect->state.count == 0))
        return;
    (void)add_suspect(repairs, vmid);
    /* The task may have reserved the id of another guest. */
    for (struct suspect *other = repairs->suspects; has_failed && other != NULL; other = other->next)
        if (other->is_living)
            other->look_at = 0;
    look_at_due(repairs);
}

void compute_repairs_watch(struct compute_agent *compute, uint32_t vmid)
{
    (void)add_suspect(compute->repairs, vmid);
}

bool compute_repairs_have_begun(const struct compute_agent *compute)
{
    return compute->repairs->has_begun;
}

/* --- for finders --- */

bool compute_survey_has_moved_on(const struct compute_survey *survey, const struct atl_task_info *task)
{
    for (const struct atl_task_info *other = survey->tasks; other < survey->tasks + survey->task_count;
         other++) {
        const bool is_failed_cleanup = compute_task_is_cleanup(other) && other->state == ATL_TASK_STOPPED &&
                                       !compute_task_succeeded(other);
        if (!is_failed_cleanup && other->parts.start >= task->ended && compute_task_is_newer(other, task))
            return true;
    }
    return false;
}

const char *compute_survey_revision(const struct compute_survey *survey)
{
    return atl_arena_format(survey->arena, "revision %" PRIu64, survey->file->revision.number);
}

/* --- the module --- */

static void list_unfinished(struct compute_repairs *repairs, struct atl_request *request,
                            const Atoll__Guest__V1__ListUnfinishedRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_guest_list_unfinished_reply();
    size_t capacity = 0;
    for (struct suspect *suspect = repairs->suspects; suspect != NULL; suspect = suspect->next) {
        for (struct compute_unfinished *item = suspect->state.items;
             item < suspect->state.items + suspect->state.count; item++) {
            auto row = pb_guest_unfinished_new(arena);
            row->vmid = suspect->vmid;
            row->operation = item->operation;
            row->attempts = item->failures;
            row->error = item->failures > 0 ? item->error : NULL;
            if (!item->is_repaired)
                pb_guest_list_unfinished_reply_add_entry(&reply, arena, &capacity, row);
        }
    }
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(guest_v1_Repairs, struct compute_repairs, .ListUnfinished = list_unfinished);

void compute_repairs_add_finder(struct compute_agent *compute, enum compute_finder place,
                                compute_finder_fn *fn, void *self)
{
    compute->repairs->finders[place].fn = fn;
    compute->repairs->finders[place].self = self;
}

void compute_repairs_follow(struct compute_agent *compute, const struct compute_guest_kind *kind,
                            struct compute_guest_info_table *infos)
{
    struct compute_repairs *repairs = compute->repairs;
    atl_assert(repairs->kind_count < ATL_COUNT(repairs->kinds));
    struct followed_kind *followed = &repairs->kinds[repairs->kind_count++];
    *followed = (struct followed_kind){repairs, kind, infos};
    compute_guest_info_on_change(infos, on_guest_changed, followed);
}

struct compute_repairs *compute_repairs_open(struct compute_agent *compute)
{
    struct compute_repairs *repairs = atl_new0(struct compute_repairs);
    repairs->compute = compute;
    atl_tree_cache_on_batch(compute->tree_cache, on_batch, repairs);
    atl_tree_cache_on_change(compute->tree_cache, "storage.cfg", on_storages_changed, repairs);
    ATL_SERVE(compute->bus, guest_v1_Repairs, repairs);
    return repairs;
}

void compute_repairs_close(struct compute_repairs **pointer)
{
    struct compute_repairs *repairs = ATL_STEAL(*pointer);
    if (repairs == NULL)
        return;
    if (repairs->storage_call != NULL)
        atl_call_cancel(repairs->storage_call);
    atl_timer_free(repairs->timer);
    while (repairs->suspects != NULL) {
        struct suspect *suspect = repairs->suspects;
        repairs->suspects = suspect->next;
        free(suspect);
    }
    free(repairs);
}
