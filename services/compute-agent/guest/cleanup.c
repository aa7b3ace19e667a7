/* Finds the reservations of interrupted creations; see cleanup.h. */
#include "guest/cleanup.h"

#include "guest/create.h"
#include "io/log.h"

bool compute_cleanup_is_reservation(const struct atl_file *file, const Atoll__Bus__V1__Revision *reserved)
{
    return reserved == NULL ||
           (file != NULL && atl_revision_equal(file->revision, atl_revision_from_message(reserved)));
}

bool compute_cleanup_is_overdue(const struct compute_survey *survey)
{
    return survey->rested >= (COMPUTE_GUEST_RESERVE_S + 2) * ATL_SECOND;
}

/* Finds the newest task that may have made the reservation: a creation or a tunnel. */
static bool find_creator(const struct compute_creations *creations, const struct compute_survey *survey,
                         struct atl_task_info *ret_task)
{
    struct atl_task_info tunnel;
    const bool has_creation =
        creations->find_creation != NULL
            ? creations->find_creation(survey->compute, survey->vmid, ret_task)
            : compute_task_newest(survey->compute, creations->kind->create_task, survey->vmid, ret_task);
    if (!compute_task_newest(survey->compute, creations->kind->tunnel_task, survey->vmid, &tunnel))
        return has_creation;
    if (!has_creation || tunnel.state != ATL_TASK_STOPPED ||
        (ret_task->state == ATL_TASK_STOPPED && compute_task_is_newer(&tunnel, ret_task)))
        *ret_task = tunnel;
    return true;
}

/* Returns whether a destroy task works on the guest, also one that an earlier run of the agent has started.
 */
static bool is_being_destroyed(const struct compute_survey *survey)
{
    for (size_t i = 0; i < survey->task_count; i++)
        if (survey->tasks[i].state != ATL_TASK_STOPPED &&
            compute_task_is_of(&survey->tasks[i], survey->kind->destroy_task))
            return true;
    return false;
}

enum compute_finding compute_cleanup_find(const struct compute_creations *creations, void *user,
                                          const struct compute_survey *survey,
                                          struct compute_repair *ret_repair)
{
    struct compute_leftover leftover = {.vmid = survey->vmid, .file = survey->file};
    struct atl_task_info task;
    bool has_failed = false; /* the task that has made this very reservation */
    if (survey->kind != creations->kind || !compute_guest_lock_is(survey->lock, "create"))
        return COMPUTE_FOUND_NOTHING;
    if (find_creator(creations, survey, &task)) {
        if (task.state != ATL_TASK_STOPPED)
            return COMPUTE_FOUND_LIVING;
        leftover.upid = atl_arena_strdup(survey->arena, task.upid);
        leftover.spec = compute_task_spec(survey->compute, task.upid, creations->spec_type, survey->arena);
        if (leftover.spec == NULL) { /* without its keep list, no volume may be removed */
            atl_log(ATL_ERROR, "clean-up-failed",
                    "%s %s stays locked: cannot read the specification of task %s", survey->kind->label,
                    survey->id, task.upid);
            return COMPUTE_FOUND_NOTHING;
        }
        const Atoll__Bus__V1__Revision *reserved = creations->reserved_at(leftover.spec);
        has_failed = !compute_task_succeeded(&task) && reserved != NULL &&
                     atl_revision_compare(atl_revision_from_message(reserved), survey->locked_since) >= 0;
    }
    if ((!has_failed && !compute_cleanup_is_overdue(survey)) || is_being_destroyed(survey))
        return COMPUTE_FOUND_LIVING;
    *ret_repair = (struct compute_repair){.operation = "create",
                                          .origin = compute_survey_revision(survey),
                                          .type = survey->kind->destroy_task,
                                          .spec = creations->build_spec(&leftover, survey->arena, user)};
    return COMPUTE_FOUND_UNFINISHED;
}

char **compute_cleanup_keep_list(const Atoll__Storage__V1__ListOfGuestReply *list, struct atl_arena *arena,
                                 size_t *ret_count)
{
    char **keep = atl_arena_array(arena, char *, list->n_volume + list->n_unread_storage + 1);
    size_t count = 0;
    for (size_t i = 0; i < list->n_volume; i++)
        keep[count++] = atl_arena_strdup(arena, list->volume[i]->volid);
    for (size_t i = 0; i < list->n_unread_storage; i++)
        keep[count++] = atl_arena_format(arena, "%s:", list->unread_storage[i]);
    *ret_count = count;
    return keep;
}
