/* The search in the notes of guests. */
#ifndef CONFIG_CORE_VIEW_NOTES_H
#define CONFIG_CORE_VIEW_NOTES_H

#include "core/view/status.h"

/*
 * Lists at most `limit` guests that the subject may audit, and whose notes contain each word of `search` in
 * any case. The answer lives in the arena, and borrows from the status.
 */
Atoll__Cluster__V1__SearchNotesReply *config_notes_search(const struct config_status *status,
                                                          struct atl_subject *subject, const char *search,
                                                          size_t limit, struct atl_arena *arena);

#endif
