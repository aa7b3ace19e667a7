/* The words for the steps of a migration. */
#include "core/migration/step.h"

#include "pure/base/base.h"
#include "pure/base/text.h"

static const char *const step_words[COMPUTE_STEPS] = {
    [COMPUTE_STEP_ASK] = "ask",         [COMPUTE_STEP_FACTS] = "facts",
    [COMPUTE_STEP_OFFER] = "offer",     [COMPUTE_STEP_PREPARE] = "prepare",
    [COMPUTE_STEP_READY] = "ready",     [COMPUTE_STEP_COMMIT] = "commit",
    [COMPUTE_STEP_OWNED] = "owned",     [COMPUTE_STEP_COMMITTED] = "committed",
    [COMPUTE_STEP_REFUSED] = "refused",
};

const char *compute_move_step_to_text(enum compute_move_step step)
{
    atl_assert(step > COMPUTE_STEP_UNKNOWN && step < COMPUTE_STEPS);
    return step_words[step];
}

enum compute_move_step compute_move_step_from_text(const char *text)
{
    for (enum compute_move_step step = COMPUTE_STEP_UNKNOWN + 1; step < COMPUTE_STEPS; step++)
        if (atl_text_is(text, step_words[step]))
            return step;
    return COMPUTE_STEP_UNKNOWN;
}
