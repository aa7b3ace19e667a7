/* The result of `atoll cluster check` as text. */
#ifndef STORAGE_CORE_REPORT_H
#define STORAGE_CORE_REPORT_H

#include "atoll/cluster/v1/check.pb-c.h"
#include "pure/base/arena.h"

/* Sentences are wrapped to 80 columns. Commands are not, so that they can be copied. */
char *storage_report_text(const Atoll__Cluster__V1__GuestCheckReply *reply, struct atl_arena *arena);

/* Quotes a word for the shell if necessary. Root runs these commands, and they contain user input. */
const char *storage_shell_word(const char *word, struct atl_arena *arena);

#endif
