/*
 * Runs a program of another project, and turns its failure into an error.
 *
 * Each program that several files need has a header in this folder. Its functions return a struct atl_tool,
 * with the arguments in the given arena. The caller adds the time limit and runs it. pure/base/foreign.h
 * tells what a program's message means.
 */
#ifndef ATL_TOOL_TOOL_H
#define ATL_TOOL_TOOL_H

#include "io/process.h"
#include "pure/base/arena.h"

constexpr int ATL_TOOL_GRANTS_MAX = 2;

/* A file that a confined program may open. */
struct atl_tool_grant {
    const char *option; /* see io/confine.h */
    const char *path;
};

struct atl_tool {
    const char *const *argv;
    const char *package;       /* the Debian package that has the program */
    atl_ns timeout;            /* 0: none, for work that grows with a disk or ends with a pipe */
    const atomic_bool *cancel; /* kills the program when it is set; may be NULL */
    const char *const *env;    /* may be NULL */
    const char *input;         /* may be NULL */
    size_t input_size;         /* 0: the input is a string */
    int stdin_fd;              /* >0: replaces `input`; borrowed, like the next two */
    int stdout_fd;             /* >0: gets the output */
    int passed;                /* >0: becomes its descriptor 3 */

    /* With a grant, the program runs in atoll-confine. */
    struct atl_tool_grant grants[ATL_TOOL_GRANTS_MAX];
    const char
        *death_signal; /* a confined program gets "TERM" or "KILL" when this thread ends; may be NULL */

    bool names_cause_first;  /* advice follows its error message */
    bool quotes_cause_alone; /* the error is its message, without its name and exit status */
    bool ignores_status;     /* its exit status only repeats its output */
    char **ret_warnings;     /* may be NULL; gets the standard error of a program that succeeds */
};

/*
 * Blocks until the program has ended. ret_output may be NULL. The texts are in the arena.
 * Errors: ATL_E_ABSENT it is not installed; ATL_E_STATE it has failed, with its message; ATL_E_DEADLINE;
 * ATL_E_CANCELLED; ATL_E_IO it cannot start.
 */
enum atl_code atl_tool_run(const struct atl_tool *tool, struct atl_arena *arena, char **ret_output,
                           struct atl_error *err);

/* Returns how to start the program, for a caller that must not block or that reads the output itself. */
struct atl_process_options atl_tool_options(const struct atl_tool *tool, struct atl_arena *arena);

/* Did atoll-confine end with this status because the program is not installed? */
bool atl_tool_is_missing(const char *program, int exit_status);

/* A list of words that ends with NULL. It lives until the end of the enclosing block. */
#define ATL_ARGS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Returns the tool whose words are both lists. Each ends with NULL; `tail` may be NULL. */
struct atl_tool atl_tool_of(const char *package, const char *const *head, const char *const *tail,
                            struct atl_arena *arena);

/* The arguments of a program, while they are collected. They always end with NULL. */
struct atl_argv {
    struct atl_arena *arena;
    const char **items;
    size_t count;
};

/* Appends borrowed words, and skips those that are NULL. */
#define ATL_ARGV_ADD(words, ...)                                                                             \
    atl_argv_add(words, (const char *const[]){__VA_ARGS__},                                                  \
                 sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *))
void atl_argv_add(struct atl_argv *words, const char *const *more, size_t count);
/* Appends a list that ends with NULL. The list may be NULL. */
void atl_argv_add_list(struct atl_argv *words, const char *const *list);

#endif
