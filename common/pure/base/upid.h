/* Task ids (UPIDs), and filters for task lists. */
#ifndef ATL_PURE_UPID_H
#define ATL_PURE_UPID_H

#include "pure/base/error.h"

constexpr int ATL_UPID_MAX = 240; /* bytes with the final NUL: it is the name of a folder too */

/* UPID:node:pid:pstart:start:type:id:user: with hexadecimal numbers. */
struct atl_upid {
    char node[64];
    uint32_t pid;
    uint64_t pstart; /* 8 or 9 hexadecimal digits */
    uint32_t start;  /* seconds since 1970 */
    char type[32];
    char id[64]; /* may be empty */
    char user[128];
};

/* Errors: ATL_E_INVALID, field "upid". */
enum atl_code atl_upid_from_text(const char *text, struct atl_upid *ret_upid, struct atl_error *err);

/* Errors: ATL_E_INVALID a part contains invalid bytes, or the UPID is too long. */
enum atl_code atl_upid_to_text(const struct atl_upid *upid, char ret_text[ATL_UPID_MAX],
                               struct atl_error *err);

/* The token's name in the owner of a task: "ci" in "ann@pve!ci". NULL if the owner is a user. */
const char *atl_upid_token(const char *owner);

/*
 * True if a task of this owner belongs to the caller. Both are a user or a full token id. A user also owns
 * the tasks of the user's tokens; a token owns only the tasks that it started.
 */
bool atl_upid_owned_by(const char *owner, const char *caller);

/* Returns the guest in the id "100" or "100-scsi1>101-scsi2", which is 100; 0 for all other ids. */
uint32_t atl_upid_guest(const struct atl_upid *upid);
/* True if the task has this id, or gives a volume of this guest to another one. */
bool atl_upid_has_id(const struct atl_upid *upid, const char *id);

/* A filter for task lists. All zero matches every task. Texts are borrowed. */
struct atl_upid_filter {
    const char *node;      /* exact match */
    const char *user;      /* substring match */
    const char *type;      /* exact match */
    const char *id;        /* exactly: a guest's id as text */
    const char *status;    /* list of "ok", "error", "warning", "unknown", by , ; or blank */
    int64_t since;         /* start >= since, seconds since 1970; 0: no bound */
    int64_t until;         /* start <= until; 0: no bound */
    bool errors;           /* only failed tasks (neither OK nor WARNINGS) */
    bool active;           /* only unfinished tasks */
    bool ended;            /* only finished tasks */
    size_t start;          /* how many to leave out */
    size_t limit;          /* how many to show; 0: no bound */
    const char *only_user; /* only tasks that atl_upid_owned_by() gives to this caller; NULL: all */
    bool history;          /* also tasks that have left the spool */
};

/* `exit` is the task's exit status, or "" if it is unfinished. Ignores start and limit. */
bool atl_upid_passes(const struct atl_upid_filter *filter, const struct atl_upid *upid, const char *exit);

enum atl_outcome {
    ATL_OUTCOME_NONE, /* the task has not ended */
    ATL_OUTCOME_OK,
    ATL_OUTCOME_WARNINGS,
    ATL_OUTCOME_FAILED,      /* also after a stop; the worker has cleaned up */
    ATL_OUTCOME_INTERRUPTED, /* the worker ended without a result, so it may have left things behind */
};

/* Reads an exit status in the format of the API: "", "OK", "WARNINGS: 2", "interrupted: ..." or an error. */
enum atl_outcome atl_outcome_from_text(const char *exit);
/* True also if the task has warned. */
bool atl_outcome_is_success(enum atl_outcome outcome);

enum atl_log_line {
    ATL_LINE_PLAIN,
    ATL_LINE_WARNING, /* "WARN: ..." */
    ATL_LINE_RESULT,  /* "TASK ..." */
};

/* Reads a line of a task's log. *ret_text, if given, points behind the mark of a warning, or to the line. */
enum atl_log_line atl_log_line_read(const char *line, const char **ret_text);

/* True if both owners of tasks are one user, or tokens of one user. */
bool atl_upid_same_user(const char *one, const char *other);

#endif
