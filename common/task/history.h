/*
 * The history of an agent's tasks: results and logs of tasks that have left the spool.
 *
 * SPOOL/history/N/ is a segment. N is the serial number of its first task, so the names show how many tasks
 * are kept. A segment holds one log for each task, named by its UPID, and the file `index` with one line
 * "UPID ENDED EXIT" for each; a `w` after ENDED stands for warnings. The index's modification time is the
 * start of its newest task. Segments are removed as a whole. Only the agent writes; readers need no lock.
 */
#ifndef ATL_TASK_HISTORY_H
#define ATL_TASK_HISTORY_H

#include "task/spool.h"

constexpr int ATL_HISTORY_DAYS = 31;
constexpr int ATL_HISTORY_MAX =
    100000; /* tasks of one agent; beyond it the oldest segment is removed early */
constexpr int ATL_HISTORY_SEGMENT = 1000;

/* --- the agent --- */

struct atl_history;

struct atl_history *atl_history_new(const char *spool);
void atl_history_free(struct atl_history *history);

/* Records the ended task whose folder is dir. Returns false if the disk refused it. */
bool atl_history_add(struct atl_history *history, const char *dir, const struct atl_task_info *info);

/* Removes the segments that are too old or too many. */
void atl_history_expire(const struct atl_history *history, int64_t now);

/* --- readers --- */

struct atl_history_entry {
    const char *upid;
    const char *exit;
    int64_t ended;
    uint32_t start;
    uint8_t node_length, type_length, id_length, user_length, upid_length;
    bool is_warned;
};

struct atl_history_segment {
    struct atl_history_segment *next;
    char *dir;
    struct atl_buf text; /* the index; the entries point into it */
    struct atl_history_entry *entries;
    size_t count;
};

/* Appends the spool's segments to the list *fresh, newest first. Those that have not changed are moved there
 * from the list *known and are not read again. */
void atl_history_load(const char *spool, struct atl_history_segment **known,
                      struct atl_history_segment **fresh);
void atl_history_segments_free(struct atl_history_segment *list);

/* Reads one line of an index, without its newline. The entry points into the line, which is changed. */
bool atl_history_parse(char *line, struct atl_history_entry *ret_entry);

/* atl_upid_passes() without parsing the UPID again. */
bool atl_history_passes(const struct atl_history_entry *entry, const struct atl_upid_filter *filter);

#endif
