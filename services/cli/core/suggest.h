/* Finds the word that a user has meant. Each result is NULL if no word is near enough. */
#ifndef CLI_CORE_CLI_SUGGEST_H
#define CLI_CORE_CLI_SUGGEST_H

#include "core/core.h"

/* Starts with only `typed`. The words are borrowed. */
struct cli_nearest {
    const char *typed;
    const char *word;
    size_t distance;
};

/* Keeps the word if it is nearer than all before it. */
void cli_nearest_offer(struct cli_nearest *nearest, const char *word);

/* These two return the words after "atoll". `object` has the words between noun and `word`, or is NULL. */
const char *cli_suggest_noun(const struct cli_commands *commands, const char *word, struct atl_arena *arena);
const char *cli_suggest_verb(const struct cli_commands *commands, const struct cli_args *args,
                             const char *object, const char *word, struct atl_arena *arena);
/* Returns the name without its dashes. */
const char *cli_suggest_option(const struct cli_args *args, const char *name, struct atl_arena *arena);

#endif
