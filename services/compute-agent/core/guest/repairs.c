/* Decides which unfinished operation of a guest is repaired next, and when; see repairs.h. */
#include "core/guest/repairs.h"

#include <string.h>

#include "pure/base/backoff.h"

static const atl_ns first_pause = 2 * ATL_SECOND;
static const atl_ns longest_pause = 10 * ATL_MINUTE;

static struct compute_unfinished *find_unfinished(struct compute_repair_state *state, const char *operation)
{
    for (size_t i = 0; i < state->count; i++)
        if (strcmp(state->items[i].operation, operation) == 0)
            return &state->items[i];
    return NULL;
}

void compute_repair_begin_look(struct compute_repair_state *state)
{
    for (size_t i = 0; i < state->count; i++)
        state->items[i].is_found = false;
}

bool compute_repair_note(struct compute_repair_state *state, const char *operation, const char *origin,
                         atl_ns now)
{
    struct compute_unfinished *item = find_unfinished(state, operation);
    if (item == NULL && state->count == COMPUTE_UNFINISHED_MAX) /* it waits until another one is settled */
        return false;
    if (item == NULL) {
        item = &state->items[state->count++];
        *item = (struct compute_unfinished){0};
        (void)atl_copy(item->operation, sizeof item->operation, operation);
    }
    item->is_found = true;
    if (state->running[0] != '\0' || now < item->due_at ||
        (item->is_repaired && strcmp(item->origin, origin) == 0))
        return false;
    item->is_repaired = false;
    (void)atl_copy(item->origin, sizeof item->origin, origin);
    (void)atl_copy(state->running, sizeof state->running, item->operation);
    return true;
}

void compute_repair_end_look(struct compute_repair_state *state)
{
    size_t kept = 0;
    for (size_t i = 0; i < state->count; i++)
        if (state->items[i].is_found || strcmp(state->items[i].operation, state->running) == 0)
            state->items[kept++] = state->items[i];
    state->count = kept;
}

void compute_repair_ended(struct compute_repair_state *state, const char *error, atl_ns now)
{
    struct compute_unfinished *item = find_unfinished(state, state->running);
    state->running[0] = '\0';
    if (item == NULL)
        return;
    item->is_repaired = error == NULL;
    item->due_at = error != NULL ? now + atl_backoff(first_pause, item->failures, longest_pause) : 0;
    item->failures = error != NULL ? item->failures + 1 : 0;
    (void)atl_copy(item->error, sizeof item->error, error ?: ""); /* a cut text still names the cause */
}

void compute_repair_wake(struct compute_repair_state *state)
{
    for (size_t i = 0; i < state->count; i++)
        state->items[i].due_at = 0;
}

atl_ns compute_repair_next_due(const struct compute_repair_state *state)
{
    atl_ns next = INT64_MAX;
    for (size_t i = 0; state->running[0] == '\0' && i < state->count; i++)
        if (!state->items[i].is_repaired && state->items[i].due_at < next)
            next = state->items[i].due_at;
    return next;
}
