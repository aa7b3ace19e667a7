/* Reads and writes the line `journal` of a locked guest (journal.proto). Pure; results live in the arena. */
#ifndef COMPUTE_CORE_GUEST_JOURNAL_H
#define COMPUTE_CORE_GUEST_JOURNAL_H

#include "atoll/guest/v1/journal.pb-c.h" /* IWYU pragma: export */
#include "pure/base/arena.h"

/* Returns the journal of the operation that holds `lock`. Returns NULL if the line is NULL, damaged or of
 * another lock. */
Atoll__Guest__V1__Journal *compute_journal_read(const char *line, const char *lock, struct atl_arena *arena);
char *compute_journal_write(const Atoll__Guest__V1__Journal *journal, struct atl_arena *arena);

#endif
