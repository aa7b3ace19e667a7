/* Finds the owner node of a guest after a failed migration. */
#include "core/migration/move_owner.h"

enum compute_move_verdict compute_move_choose_owner(enum compute_move_file source, bool at_target)
{
    if (source == COMPUTE_FILE_LOCKED)
        return COMPUTE_MOVE_OPEN;
    if (source == COMPUTE_FILE_FREE)
        return COMPUTE_MOVE_SOURCE;
    return at_target ? COMPUTE_MOVE_TARGET
                     : COMPUTE_MOVE_SOURCE; /* a deleted guest never belongs to the target */
}
