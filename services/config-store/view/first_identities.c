/* Rewrites the files that lack an identity; the store adds the line. */
#include "view/first_identities.h"

#include <string.h>

#include "core/tree/guest_identities.h"
#include "core/tree/lock.h"
#include "io/log.h"
#include "pure/guest_identity.h"
#include "pure/text.h"
#include "view/view.h"

enum { BATCH_GUESTS = CONFIG_TXN_COMPARES_MAX };

struct identity_batch {
    struct config_compare compares[BATCH_GUESTS];
    struct config_op ops[BATCH_GUESTS];
    size_t count;
    size_t bytes;
};

/* The id of a task may name two guests: "100-scsi1>101-scsi2". */
static bool has_running_task(const struct config_status *status, const char *id)
{
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(status, &count);
    for (size_t i = 0; i < count; i++)
        if (!tasks[i]->row.has_endtime && strstr(tasks[i]->row.id, id) != NULL)
            return true;
    return false;
}

/* A task fails if the file changes behind it. */
static bool may_have_task(const struct config_status *status, const struct config_tree *tree,
                          const struct config_guest_row *guest)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *id = atl_arena_format(&arena, "%" PRIu32, guest->vmid);
    return atl_text_is(guest->row.status, "unknown") || has_running_task(status, id) ||
           config_lock_is_held(tree, atl_arena_format(&arena, "guest-%s", id),
                               atl_clock_wall_seconds() * 1000, &arena);
}

static void add_to_batch(struct identity_batch *batch, const struct config_tree *tree,
                         const struct config_file *file)
{
    if (batch->bytes + file->size + ATL_GUEST_IDENTITY_LINE_MAX > CONFIG_TXN_BYTES_MAX)
        return;
    batch->bytes += file->size + ATL_GUEST_IDENTITY_LINE_MAX;
    batch->compares[batch->count] = (struct config_compare){
        .kind = CONFIG_AT_REVISION, .path = file->path, .epoch = tree->epoch, .number = file->number};
    batch->ops[batch->count++] =
        (struct config_op){.kind = CONFIG_PUT, .path = file->path, .bytes = file->bytes, .size = file->size};
}

static void on_identities_written(const struct config_store_result *result, void *is_writing)
{
    *(bool *)is_writing = false;
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_WARNING, "identities-not-written", "cannot give the guests their identities: %s",
                result->error.text);
}

bool config_give_first_identities(struct config_service *config, bool *is_writing)
{
    const struct config_status *status = config_view_status(config->view);
    const struct config_tree *tree = config_store_tree(config->store);
    struct identity_batch batch = {.count = 0};
    bool is_writable = false;
    bool has_more = false;
    (void)config_store_age(config->store, &is_writable);
    if (*is_writing || !is_writable || config_has_node_without_identities(tree, config->program->node))
        return true;

    for (size_t i = 0; i < tree->guest_count && batch.count < BATCH_GUESTS; i++) {
        const struct config_file *file = tree->guests[i].file;
        const struct config_guest_row *guest = config_status_find_guest(status, tree->guests[i].vmid);
        /* The write that removes a lock brings the identity. */
        if (guest == NULL || guest->row.lock != NULL || strcmp(guest->row.node, config->program->node) != 0 ||
            !config_guest_lacks_identity(file))
            continue;
        has_more = true;
        if (!may_have_task(status, tree, guest))
            add_to_batch(&batch, tree, file);
    }
    if (batch.count == 0)
        return has_more;

    const struct config_txn txn = {
        .compares = batch.compares, .compare_count = batch.count, .ops = batch.ops, .op_count = batch.count};
    *is_writing = true;
    config_store_txn(config->store, &txn, NULL, on_identities_written, is_writing);
    return true;
}
