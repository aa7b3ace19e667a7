/* Writes and runs the journal of an operation on a container's volumes; see journal.h. */
#include <string.h>

#include "ct/hooks.h"
#include "ct/journal.h"
#include "pure/text.h"

static const struct compute_ct_step steps[] = {
    {"undo-snapshot", 2, compute_ct_step_undo_snapshot},
    {"delete-snapshot", 2, compute_ct_step_delete_snapshot},
    {"rollback", 1, compute_ct_step_roll_back},
    {"template", 0, compute_ct_step_template},
    {"undo-copy", 0, compute_ct_step_undo_copy},
    {"stay-locked", 1, compute_ct_step_stay_locked},
    {"free", 1, compute_ct_step_free},
    {"resize", 2, compute_ct_step_resize},
    {"give", 4, compute_ct_step_give},
    {0},
};

/* Returns NULL if no step has this name and accepts so few words. */
static const struct compute_ct_step *find_step(const char *name, size_t words)
{
    const struct compute_ct_step *const tables[] = {steps, compute_ct_hooks.backup_steps};
    for (size_t i = 0; i < ATL_COUNT(tables); i++)
        for (const struct compute_ct_step *step = tables[i]; step->name != NULL; step++)
            if (strcmp(step->name, name) == 0 && words >= step->words)
                return step;
    return NULL;
}

enum atl_code compute_ct_task_open(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_ct_task_init(worker, task, err));
    return compute_ct_read_config(worker, err);
}

enum atl_code compute_ct_journal_write(struct compute_ct_task *worker, const char *lock, const char *journal,
                                       struct atl_error *err)
{
    compute_ct_doc_set_lock(&worker->doc, lock);
    worker->doc.now->journal = atl_arena_copy_text(&worker->arena, journal);
    return compute_ct_write_config(worker, err);
}

enum atl_code compute_ct_journal_run(struct compute_ct_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_ct_read_config(worker, err));
    if (worker->doc.now->journal == NULL || compute_ct_doc_lock(&worker->doc) == NULL)
        return ATL_OK;
    char *rest = atl_arena_strdup(&worker->arena, worker->doc.now->journal);
    char **words = atl_arena_array(&worker->arena, char *, strlen(rest) + 2);
    size_t count = 0;
    while (rest != NULL)
        words[count++] = strsep(&rest, " ");
    const struct compute_ct_step *step = find_step(words[0], count - 1);
    if (step != NULL)
        return step->fn(worker, words + 1, err);
    return atl_fail(err, ATL_E_STATE, NULL, "this version cannot repair '%s'", worker->doc.now->journal);
}

void compute_ct_journal_undo(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    if (compute_ct_journal_run(worker, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot undo the operation yet: %s; run 'atoll ct repair %" PRIu32 "'",
                      error.text, worker->vmid);
}

enum atl_code compute_ct_task_repair(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_open(&worker, task, err));
    ATL_TRY(compute_ct_hooks.adopt_replica(&worker, err));
    const char *journal = worker.doc.now->journal;
    atl_task_log(task, "interrupted step: %s", journal ?: "none");
    ATL_TRY(compute_ct_journal_run(&worker, err));
    if (journal != NULL && atl_text_begins(journal, "stay-locked "))
        return ATL_OK;
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err);
}
