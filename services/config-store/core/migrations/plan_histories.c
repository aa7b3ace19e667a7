/* Begins the history of each recovery plan of release 0.2, which kept only its present members. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "core/migrations/migrations.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

#define PLAN_STATES ".state/recovery/"

/* A record of the history has only what the site has told about the member, and nothing about a run. */
static void record_plan_members(Atoll__Recovery__V1__State *state, struct atl_arena *arena)
{
    size_t capacity = 0;
    for (size_t i = 0; i < state->n_members; i++) {
        Atoll__Recovery__V1__Member *record = atl_arena_copy(arena, state->members[i], sizeof *record);
        record->settings = record->restoring = NULL;
        record->is_here = record->is_unsettled = record->needs_fence = record->needs_rescue = record->runs =
            false;
        if (record->type[0] != '\0')
            pb_recovery_state_add_history(state, arena, &capacity, record);
    }
}

/* Skips a plan that has a run, because a write would make that run fail. Its next check begins the history.
 */
void config_migrate_plan_histories(const struct config_tree *tree, struct config_ops *ops)
{
    for (size_t at = config_tree_seek(tree, PLAN_STATES);
         at < tree->count && atl_text_begins(tree->files[at]->path, PLAN_STATES); at++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct config_file *file = tree->files[at];
        if (!atl_text_is(atl_path_name(file->path), "state"))
            continue;
        Atoll__Recovery__V1__State *state =
            (void *)atl_unpack(&atl_msg_recovery_v1_State, file->bytes, file->size, &arena);
        if (state == NULL || state->n_history > 0 || state->owner != NULL)
            continue;
        record_plan_members(state, &arena);
        const ProtobufCBinaryData bytes = atl_pack(&state->base, &arena);
        if (state->n_history > 0)
            config_ops_put(ops, file->path, bytes.data, bytes.len);
    }
}
