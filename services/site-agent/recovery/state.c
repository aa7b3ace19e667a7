/* The files of a plan in the tree: its state, and the reports of its runs. */
#include <stdarg.h>
#include <stdio.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "recovery/run.h"
#include "task/wait.h"

constexpr int NOTES_MAX = 200;

static enum atl_code read_state(struct site_run *run, struct atl_error *err)
{
    const char *path = atl_arena_format(run->call->arena, SITE_PLAN_FOLDER "state", run->plan->plan);
    ATL_TRY(atl_oneshot_read(run->call, path, &run->state_file, err));
    run->state_file.path = path;
    run->has_lost_state = false;
    run->state = (void *)atl_unpack(&atl_msg_recovery_v1_State, run->state_file.bytes, run->state_file.size,
                                    run->call->arena);
    return run->state != NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "%s is damaged", path);
}

enum atl_code site_run_open(struct site_run *run, struct atl_oneshot *call, const char *plan,
                            struct atl_error *err)
{
    struct site_file plans;
    struct atl_section *section = NULL;
    ATL_TRY(site_file_read(call, &site_plan_collection, &plans, err));
    ATL_TRY(atl_objects_require(&plans.objects, plan, &section, err));

    run->call = call;
    run->plan = (const void *)section->message;
    run->options = run->options ?: pb_recovery_recover_request_new(call->arena);
    run->here = site_api_of(call, &run->scratch, NULL);
    run->there = site_api_of(call, &run->scratch, run->plan->site);
    run->standby_tag = atl_arena_format(call->arena, SITE_STANDBY_TAG "%s", plan);
    run->site_storage = run->plan->settings->source_storage ?: run->plan->storage;
    run->write_storage = run->verb == SITE_RETURN ? run->plan->storage : run->site_storage;
    run->read_storage = run->verb == SITE_RETURN ? run->site_storage : run->plan->storage;
    return read_state(run, err);
}

void site_run_done(struct site_run *run)
{
    atl_arena_done(&run->scratch);
}

/* A task whose node does not answer counts as dead. If it lives, its next save fails. */
static bool is_alive(const struct site_run *run, const char *upid)
{
    struct site_progress progress = {0};
    return upid != NULL && site_task_poll(&run->here, upid, &progress, NULL) == ATL_OK && !progress.has_ended;
}

const char *site_run_find_owner(struct site_run *run)
{
    struct atl_upid owner;
    if (!is_alive(run, run->state->owner) || atl_upid_from_text(run->state->owner, &owner, NULL) != ATL_OK)
        return NULL;
    return atl_arena_strdup(&run->scratch, owner.type);
}

static enum atl_code fail_as_busy(const struct site_run *run, struct atl_error *err)
{
    return atl_fail(err, ATL_E_CONFLICT, NULL, "plan '%s' is busy with the task %s", run->plan->plan,
                    run->state->owner);
}

/* A run waits for the short tasks, and a recovery stops a rehearsal. */
static bool gives_way(const struct site_run *run, const char *owner)
{
    return site_list_has("plantend,plancheck", owner) ||
           (run->verb == SITE_RECOVER && strcmp(owner, "planrehearse") == 0);
}

enum atl_code site_run_check_owner(struct site_run *run, struct atl_error *err)
{
    const char *owner = site_run_find_owner(run);
    return owner == NULL || gives_way(run, owner) ? ATL_OK : fail_as_busy(run, err);
}

enum atl_code site_run_claim(struct site_run *run, struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(run->call->task, 5 * ATL_MINUTE, ATL_SECOND);
    do {
        ATL_TRY(read_state(run, err));
        const char *owner = site_run_find_owner(run);
        if (owner == NULL) {
            pb_recovery_state_set_owner(run->state, atl_task_upid(run->call->task));
            const enum atl_code code = site_run_save(run, err);
            if (code != ATL_E_CONFLICT)
                return code;
        } else if (!gives_way(run, owner)) {
            break;
        } else if (strcmp(owner, "planrehearse") == 0) {
            site_task_stop(&run->here, run->state->owner);
        }
    } while (atl_wait_pause(&wait));
    return fail_as_busy(run, err);
}

/* Each write depends on the state, so a task that has lost the plan changes nothing. */
static enum atl_code write_plan_file(struct site_run *run, const char *path, const ProtobufCMessage *message,
                                     struct atl_revision *ret_revision, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    if (run->preview != NULL)
        return ATL_OK;
    ATL_TRY(atl_oneshot_bus(run->call, &bus, err));
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    txn.patient = true;
    if (atl_oneshot_is_absent(&run->state_file))
        atl_txn_absent(&txn, run->state_file.path);
    else
        atl_txn_compare(&txn, run->state_file.path, run->state_file.revision);

    const ProtobufCBinaryData bytes = atl_pack(message, &txn.arena);
    atl_txn_put(&txn, path, bytes.data, bytes.len);
    return atl_txn_send_wait(bus, &txn, 0, ret_revision, err);
}

enum atl_code site_run_save(struct site_run *run, struct atl_error *err)
{
    /* After a failure the memory differs from the tree, and a later save would store that difference. */
    if (run->has_lost_state)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the state of the plan was not saved; run it again");
    run->has_lost_state = write_plan_file(run, run->state_file.path, &run->state->base,
                                          &run->state_file.revision, err) != ATL_OK;
    return run->has_lost_state ? atl_fail_from(err, err, "cannot save the state of the plan: %s", err->text)
                               : ATL_OK;
}

bool site_run_has_moved(const struct site_run *run)
{
    for (size_t i = 0; i < run->state->n_members; i++)
        if (run->state->members[i]->is_here || run->state->members[i]->is_unsettled)
            return true;
    return false;
}

/* The runs take turns in the files from 1 on. */
static const char *report_path(struct site_run *run, uint32_t number)
{
    return atl_arena_format(&run->scratch, SITE_PLAN_FOLDER "run-%" PRIu32, run->plan->plan,
                            number > 0 ? (number - 1) % SITE_REPORTS_KEPT + 1 : 0);
}

static Atoll__Recovery__V1__Report *load_report(struct site_run *run, uint32_t number)
{
    struct atl_file file;
    if (atl_oneshot_read(run->call, report_path(run, number), &file, NULL) != ATL_OK)
        return NULL;
    Atoll__Recovery__V1__Report *report =
        (void *)atl_unpack(&atl_msg_recovery_v1_Report, file.bytes, file.size, run->call->arena);
    return report != NULL && report->head != NULL && report->head->run == number ? report : NULL;
}

Atoll__Recovery__V1__Report *site_report_read(struct site_run *run, uint32_t number)
{
    Atoll__Recovery__V1__Report *report = load_report(run, number);
    if (report == NULL || report->head->has_ended || is_alive(run, report->head->upid))
        return report;
    report = load_report(run, number); /* the task may just have ended */
    if (report != NULL && !report->head->has_ended)
        pb_recovery_run_set_result(report->head, "interrupted");
    return report;
}

void site_report_write(struct site_run *run)
{
    struct atl_revision revision;
    const enum atl_code code =
        write_plan_file(run, report_path(run, run->report->head->run), &run->report->base, &revision, NULL);
    run->report_has_changed = code != ATL_OK;
    run->has_lost_state |= code == ATL_E_CONFLICT;
}

void site_report_note(struct site_run *run, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);

    Atoll__Recovery__V1__Report *report = run->report;
    if (report != NULL && ATL_TEXTS_HAVE(report->notes, report->n_notes, text))
        return;
    if (run->call->task != NULL)
        atl_task_warn(run->call->task, "%s", text);
    if (report != NULL && report->n_notes < NOTES_MAX)
        pb_recovery_report_add_notes(report, run->call->arena, &run->note_capacity,
                                     atl_arena_strdup(run->call->arena, text));
}

void site_report_difference(struct site_run *run, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);

    Atoll__Recovery__V1__Report *report = run->report;
    if (report->n_differences < NOTES_MAX &&
        !ATL_TEXTS_HAVE(report->differences, report->n_differences, text))
        pb_recovery_report_add_differences(report, run->call->arena, &run->difference_capacity,
                                           atl_arena_strdup(run->call->arena, text));
    site_report_note(run, "%s", text);
}

void site_guest_run_fail(struct site_run *run, struct site_guest_run *guest_run, const char *text)
{
    guest_run->steps = 0;
    pb_recovery_guest_report_set_state(guest_run->report, "failed");
    if (guest_run->report->error == NULL)
        pb_recovery_guest_report_copy_error(guest_run->report, run->call->arena, text);
    run->report_has_changed = true;
    if (run->call->task != NULL)
        atl_task_log(run->call->task, "guest %" PRIu32 ": %s", guest_run->member->vmid, text);
}
