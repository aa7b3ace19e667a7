/* Warnings about a file that a person wrote. Each one names the file, the line and the word. */
#ifndef ATL_PURE_WARNINGS_H
#define ATL_PURE_WARNINGS_H

#include "pure/base/arena.h"

constexpr int ATL_FILE_WARNINGS_MAX = 32;

struct atl_warning {
    uint32_t line;      /* from 1; 0 means the whole file */
    const char *word;   /* "" if there is none */
    const char *text;   /* the whole message: "storage.cfg:7: 'contnet': unknown key" */
    const char *coding; /* of the text; see pure/base/coded.h */
};

/* Start with {.arena = arena, .file = "storage.cfg"}. All texts live in the arena. */
struct atl_warnings {
    struct atl_arena *arena;
    const char *file; /* borrowed; with NULL, messages begin with "line 7" */
    /* If set, it gets every warning, without the file and in place of `items`. */
    void (*sink)(uint32_t line, const char *text, void *user);
    void *user;
    size_t count;
    size_t dropped; /* further warnings that did not fit */
    struct atl_warning items[ATL_FILE_WARNINGS_MAX];
};

/*
 * Adds a warning. warnings and word may be NULL. Long words and texts are cut, and control characters become
 * '?'. Never pass a secret: name its key instead.
 */
ATL_PRINTF(4, 5)
void atl_warnings_add(struct atl_warnings *warnings, uint32_t line, const char *word, const char *format,
                      ...);

/* Makes text safe for a terminal and for JSON, in place. A cut may have split a character. */
char *atl_text_sanitize(char *text);

#endif
