/* Finds the interrupted operations and changes of VMs, for guest/repairs.h. */
#include <string.h>

#include "atoll/qemu/v1/work.msg.h"
#include "vm/volumes/journal.h"
#include "vm/volumes/rpc.h"

static const char *const operation_types =
    "qmsnapshot,qmdelsnapshot,qmrollback,qmsuspend,qmclone,qmtemplate,qmmove,qmbackup,qmrestore";
/* The tasks that set no lock in the file; see compute_vm_lock_for_change(). */
static const char *const change_types = "qmconfig,resize";

static bool was_killed(const struct atl_task_info *task)
{
    return task->outcome == ATL_OUTCOME_INTERRUPTED;
}

static const Atoll__Qemu__V1__Work *read_work(const struct compute_survey *survey, const char *upid)
{
    return (const void *)compute_task_spec(survey->compute, upid, &atl_msg_qemu_v1_Work, survey->arena);
}

enum compute_finding compute_vm_plan_cleanup(const struct compute_survey *survey,
                                             const struct atl_task_info *task,
                                             struct compute_repair *ret_repair)
{
    const Atoll__Qemu__V1__Work *old = read_work(survey, task->upid);
    if (old == NULL)
        return COMPUTE_FOUND_NOTHING;
    for (size_t i = 0; i < survey->task_count; i++) /* an earlier run of the agent may have started it */
        if (survey->tasks[i].state != ATL_TASK_STOPPED && compute_task_is_cleanup(&survey->tasks[i]))
            return COMPUTE_FOUND_LIVING;
    Atoll__Qemu__V1__Work *spec = atl_arena_copy(survey->arena, old, sizeof *old);
    spec->upid = old->upid ?: atl_arena_strdup(survey->arena, task->upid); /* the task with the notes */
    const char *type = compute_task_cleanup_type(task, survey->arena);
    *ret_repair =
        (struct compute_repair){.operation = atl_arena_strndup(survey->arena, type, strcspn(type, "-")),
                                .origin = spec->upid,
                                .type = type,
                                .spec = &spec->base};
    return COMPUTE_FOUND_UNFINISHED;
}

/* --- operations --- */

/* Settles the operation in the guest's journal: from its task's notes, or else from the journal alone. */
static enum compute_finding plan_for_journal(struct compute_vm_module *qemu,
                                             const struct compute_survey *survey,
                                             const Atoll__Guest__V1__Journal *journal,
                                             struct compute_repair *ret_repair)
{
    struct atl_task_info task = {0};
    const bool is_own = strcmp(journal->node, survey->compute->options.node) == 0 &&
                        atl_task_status(survey->compute->reader, journal->upid, &task, NULL) == ATL_OK;
    const bool is_urgent = is_own && was_killed(&task) && !compute_survey_has_moved_on(survey, &task);
    if (is_own && task.state != ATL_TASK_STOPPED)
        return COMPUTE_FOUND_LIVING;
    if (!is_urgent && (survey->has_active_task || (is_own && survey->rested < ATL_SECOND)))
        return COMPUTE_FOUND_LIVING; /* the cache may not have the task's last write yet */
    const enum compute_finding finding =
        is_own ? compute_vm_plan_cleanup(survey, &task, ret_repair) : COMPUTE_FOUND_NOTHING;
    if (finding != COMPUTE_FOUND_NOTHING)
        return finding;
    *ret_repair = (struct compute_repair){
        .operation = journal->name,
        .origin = journal->upid,
        .type = "qmrepair",
        .spec = &compute_vm_task_spec_new(qemu, NULL, survey->vmid, survey->arena)->base};
    return COMPUTE_FOUND_UNFINISHED;
}

/* Returns whether the task's new id is still reserved. A clone that was stopped in the queue has reserved its
 * id too. */
static bool holds_reservation(const struct compute_survey *survey, const Atoll__Qemu__V1__Work *spec)
{
    return spec->reserved != NULL &&
           compute_cleanup_is_reservation(
               compute_guest_file(survey->compute, &compute_vm_kind, spec->operation->newid), spec->reserved);
}

/* Returns whether no later operation is active, has succeeded or was killed. Only the newest can hold the
 * lock. */
static bool is_newest_operation(const struct compute_survey *survey, const struct atl_task_info *task)
{
    for (const struct atl_task_info *other = survey->tasks; other < survey->tasks + survey->task_count;
         other++)
        if (compute_task_is_of(other, operation_types) && compute_task_is_newer(other, task) &&
            (other->state != ATL_TASK_STOPPED || compute_task_succeeded(other) || was_killed(other)))
            return false;
    return true;
}

/*
 * Returns whether a failed task needs a clean-up although the file has no journal. The restore of a new guest
 * writes none, and the cache may not have the last write of a killed worker yet.
 */
static bool has_left_something(const struct compute_survey *survey, const struct atl_task_info *task)
{
    if (task->state != ATL_TASK_STOPPED || compute_task_succeeded(task) ||
        !compute_task_is_of(task, operation_types))
        return false;
    const Atoll__Qemu__V1__Work *spec = read_work(survey, task->upid);
    if (spec == NULL || spec->operation == NULL)
        return false;
    if (spec->upid == NULL && holds_reservation(survey, spec))
        return true;
    if (!was_killed(task) || survey->kind != &compute_vm_kind)
        return false;
    const bool is_clone = spec->reserved != NULL && spec->restore == NULL;
    return (!is_clone && survey->lock != NULL && is_newest_operation(survey, task)) ||
           (spec->upid == NULL && !compute_survey_has_moved_on(survey, task));
}

static bool has_clone_task(const struct compute_survey *survey)
{
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    atl_task_list(survey->compute->reader, &(const struct atl_upid_filter){.type = "qmclone"}, survey->arena,
                  &tasks, &count, &(size_t){0});
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Work *spec = read_work(survey, tasks[i].upid);
        if (spec != NULL && spec->operation != NULL
                ? spec->operation->newid == survey->vmid && holds_reservation(survey, spec)
                : tasks[i].state != ATL_TASK_STOPPED)
            return true;
    }
    return false;
}

/* Removes the reservation of a clone that never got a task. A failed clone is settled with its source. */
static enum compute_finding plan_for_reservation(const struct compute_survey *survey,
                                                 const struct compute_file *file,
                                                 struct compute_repair *ret_repair)
{
    ATL_BUF_AT_EXIT struct atl_buf reservation = {0};
    ATL_BUF_AT_EXIT struct atl_buf whole = {0};
    compute_vm_write_clone_reservation(file->main->config->name, file->main->config->display_name,
                                       &reservation);
    compute_file_write(file, &whole);
    if (strcmp(whole.data, reservation.data) != 0)
        return COMPUTE_FOUND_NOTHING;
    if (!compute_cleanup_is_overdue(survey))
        return COMPUTE_FOUND_LIVING;
    *ret_repair = (struct compute_repair){.operation = "qmclone", .origin = compute_survey_revision(survey)};
    return has_clone_task(survey) ? COMPUTE_FOUND_NOTHING : COMPUTE_FOUND_UNFINISHED;
}

static enum compute_finding find_vm_operation(void *self, const struct compute_survey *survey,
                                              struct compute_repair *ret_repair)
{
    struct compute_file file;
    const bool is_locked =
        survey->kind == &compute_vm_kind && survey->lock != NULL &&
        compute_vm_load_config(self, survey->vmid, survey->arena, &file, NULL, NULL) == ATL_OK;
    const Atoll__Guest__V1__Journal *journal = is_locked ? compute_vm_journal_read(&file) : NULL;
    if (journal != NULL)
        return plan_for_journal(self, survey, journal, ret_repair);
    for (size_t i = 0; i < survey->task_count; i++)
        if (has_left_something(survey, &survey->tasks[i]))
            return compute_vm_plan_cleanup(survey, &survey->tasks[i], ret_repair);
    return is_locked && compute_guest_lock_is(survey->lock, "clone")
               ? plan_for_reservation(survey, &file, ret_repair)
               : COMPUTE_FOUND_NOTHING;
}

/* --- changes --- */

/* After a later task, the notes of a change may name other volumes than they did, so that change stays as it
 * is. */
static enum compute_finding find_vm_change(void *, const struct compute_survey *survey,
                                           struct compute_repair *ret_repair)
{
    for (size_t i = 0; survey->kind == &compute_vm_kind && i < survey->task_count; i++) {
        const struct atl_task_info *task = &survey->tasks[i];
        if (was_killed(task) && compute_task_is_of(task, change_types) && !compute_task_is_cleanup(task) &&
            !compute_survey_has_moved_on(survey, task))
            return compute_vm_plan_cleanup(survey, task, ret_repair);
    }
    return COMPUTE_FOUND_NOTHING;
}

void compute_vm_add_finders(struct compute_vm_module *qemu)
{
    compute_repairs_add_finder(qemu->compute, COMPUTE_FINDER_VM_OPERATION, find_vm_operation, qemu);
    compute_repairs_add_finder(qemu->compute, COMPUTE_FINDER_VM_CHANGE, find_vm_change, qemu);
}
