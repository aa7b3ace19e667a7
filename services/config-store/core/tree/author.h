/* The author of a transaction, and the note in which it reaches all nodes with the commit. Pure. */
#ifndef CONFIG_CORE_TREE_AUTHOR_H
#define CONFIG_CORE_TREE_AUTHOR_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

/* An undo writes this file when it has taken an action back. Its text is the undo's tag. */
#define CONFIG_UNDONE_PATH ".state/undone"

/* Each text may be NULL. */
struct config_author {
    int64_t time; /* wall clock, seconds; 0: unknown */
    const char *node;
    const char *service;
    const char *user; /* or a token: "ann@pve!ci" */
    const char *task;
    const char *action; /* a tag (pure/base/action.h) */
};

/* Returns false if the transaction changes only what machines write. Such a transaction needs no note. */
bool config_txn_needs_author(const struct config_txn *txn);
/* Returns one line, which the caller frees. */
char *config_author_to_note(const struct config_author *author);
/* Accepts any text, and NULL. */
struct config_author config_author_from_note(const char *note, struct atl_arena *arena);

#endif
