/*
 * Structured logging. Events go to journald's socket if it exists. Otherwise they go to stderr as lines with
 * a level prefix ("<6>guest-started: guest 100 started (ATOLL_VMID=100)"), which both journald and runsvdir
 * read. Never log secrets, and never use a user's text as the format.
 *
 * Before atl_log_open(), all events go to stderr. Call all functions from one thread. Logging to journald
 * never blocks: an event that it does not accept immediately is dropped, and a later event reports the count.
 */
#ifndef ATL_IO_LOG_H
#define ATL_IO_LOG_H

#include "pure/base/base.h"

enum atl_level {
    ATL_ERROR = 3,   /* the operation failed */
    ATL_WARNING = 4, /* the program continues: "ignoring", "retrying in 5 s" */
    ATL_NOTICE = 5,  /* a change of state an administrator wants to see */
    ATL_INFO = 6,
    ATL_DEBUG = 7, /* off by default */
};

constexpr int ATL_LOG_MESSAGE_MAX = 4096;
constexpr int ATL_LOG_FIELDS_MAX = 16;

struct atl_log_field {
    const char *name; /* "ATOLL_VMID", "ATOLL_NODE", "ATOLL_TASK", "ATOLL_REQUEST": capitals, digits, _ */
    const char *value;
};

struct atl_log_source {
    const char *file;
    const char *function;
    int line;
};

/* For tests: receives each event that passes the level filter, instead of journald and stderr. */

struct atl_log_options {
    const char *identifier;   /* "atoll-compute-agent"; copied */
    const char *node;         /* copied; NULL: do not add ATOLL_NODE */
    const char *journal_path; /* NULL: /run/systemd/journal/socket */
    enum atl_level level;     /* the most verbose level to write; 0: ATL_INFO */
};
void atl_log_open(const struct atl_log_options *options);
void atl_log_close(void);
bool atl_log_wants(enum atl_level level);
/* "error" ... "debug"; false: no such level. */
bool atl_level_from_text(const char *text, enum atl_level *ret_level);

ATL_PRINTF(6, 7)
void atl_log_at(const struct atl_log_source *source, enum atl_level level, const char *event,
                const struct atl_log_field *fields, size_t count, const char *format, ...);

/* `event` is a stable id ("guest-started") that the service's README lists. */
#define atl_log_event(level, event, fields, count, ...)                                                      \
    do {                                                                                                     \
        if (atl_log_wants(level))                                                                            \
            atl_log_at(&(const struct atl_log_source){__FILE_NAME__, __func__, __LINE__}, level, event,      \
                       fields, count, __VA_ARGS__);                                                          \
    } while (0)
#define atl_log(level, event, ...) atl_log_event(level, event, NULL, 0, __VA_ARGS__)

#endif
