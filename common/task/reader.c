/* Lists, reads and stops the tasks in all spools of the node. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "io/process.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "task/history.h"
#include "task/spare.h"
#include "task/spool.h"

constexpr int CACHE_SLOTS = 16384;
constexpr int CACHE_MAX = 8192;

/* The cached result of a finished task, which never changes. */
struct ended {
    char *upid;
    char *exit;
    char *coding; /* NULL: none */
    enum atl_outcome outcome;
    enum atl_reason reason;
    int64_t ended;
    int64_t pid;
    int64_t pstart;
};

struct atl_task_reader {
    char *dir;           /* STATE/tasks */
    struct ended *cache; /* open addressing by upid; emptied when it is full */
    size_t cached;
    struct atl_history_segment *history; /* all agents' segments; read on first use */
};

struct atl_task_reader *atl_task_reader_new(const char *state_dir)
{
    struct atl_task_reader *reader = atl_new0(struct atl_task_reader);
    reader->dir = atl_format("%s/tasks", state_dir);
    reader->cache = atl_alloc0(CACHE_SLOTS * sizeof(struct ended));
    return reader;
}

static void empty_cache(struct atl_task_reader *reader)
{
    for (size_t i = 0; i < CACHE_SLOTS; i++) {
        free(reader->cache[i].upid);
        free(reader->cache[i].exit);
        free(reader->cache[i].coding);
        reader->cache[i] = (struct ended){0};
    }
    reader->cached = 0;
}

void atl_task_reader_free(struct atl_task_reader *reader)
{
    if (reader == NULL)
        return;
    empty_cache(reader);
    atl_history_segments_free(reader->history);
    free(reader->cache);
    free(reader->dir);
    free(reader);
}

static struct ended *cache_slot(struct atl_task_reader *reader, const char *upid)
{
    uint32_t hash = atl_fnv32_text(ATL_FNV32_INIT, upid);
    size_t slot = hash & (CACHE_SLOTS - 1);
    while (reader->cache[slot].upid != NULL && strcmp(reader->cache[slot].upid, upid) != 0)
        slot = (slot + 1) & (CACHE_SLOTS - 1);
    return &reader->cache[slot];
}

/* --- one task --- */

/* Reports a dead worker as interrupted, even if its agent is down and has not recorded that yet. */
static void read_info(struct atl_task_reader *reader, const char *dir, struct atl_task_info *info)
{
    struct ended *slot = cache_slot(reader, info->upid);
    if (slot->upid != NULL) {
        info->state = ATL_TASK_STOPPED;
        info->ended = slot->ended;
        info->pid = slot->pid;
        info->pstart = slot->pstart;
        info->progress = -1;
        info->outcome = slot->outcome;
        info->reason = slot->reason;
        (void)atl_copy(info->exit, sizeof info->exit, slot->exit);
        (void)atl_copy(info->coding, sizeof info->coding, slot->coding ?: "");
        return;
    }
    bool locked = atl_spool_locked(dir); /* check first: a worker writes its status before it unlocks */
    atl_spool_status_read(dir, info);
    if (info->state == ATL_TASK_QUEUED && locked)
        info->state = ATL_TASK_RUNNING;
    if (info->state == ATL_TASK_RUNNING && !locked) {
        atl_spool_set_end(info, ATL_OUTCOME_INTERRUPTED, "worker died");
        return; /* do not cache: the agent may record a more precise reason */
    }
    if (info->state != ATL_TASK_STOPPED)
        return;
    if (reader->cached >= CACHE_MAX) {
        empty_cache(reader);
        slot = cache_slot(reader, info->upid);
    }
    reader->cached++;
    *slot = (struct ended){.upid = atl_strdup(info->upid),
                           .exit = atl_strdup(info->exit),
                           .coding = info->coding[0] != '\0' ? atl_strdup(info->coding) : NULL,
                           .outcome = info->outcome,
                           .reason = info->reason,
                           .ended = info->ended,
                           .pid = info->pid,
                           .pstart = info->pstart};
}

/* Calls fn for each agent's spool and spare spool until it returns true. */
static bool each_service(const struct atl_task_reader *reader, bool (*fn)(const char *dir, void *user),
                         void *user)
{
    DIR *folder = opendir(reader->dir);
    if (folder == NULL)
        return false; /* no agent has made one yet */
    bool found = false;
    for (const struct dirent *entry = readdir(folder); entry != NULL && !found; entry = readdir(folder)) {
        ATL_FREE_AT_EXIT char *dir = atl_format("%s/%s", reader->dir, entry->d_name);
        ATL_FREE_AT_EXIT char *spare = atl_format("%s/" ATL_SPARE, dir);
        if (entry->d_name[0] != '.')
            found = fn(dir, user) || fn(spare, user);
    }
    (void)closedir(folder);
    return found;
}

struct load_op {
    struct atl_history_segment *known;
    struct atl_history_segment *fresh;
};

static bool load_service(const char *dir, void *user)
{
    struct load_op *load_op = user;
    atl_history_load(dir, &load_op->known, &load_op->fresh);
    return false;
}

/* Call it after looking at the spools: a task enters the history before it leaves its spool. */
static const struct atl_history_segment *load_history(struct atl_task_reader *reader)
{
    struct load_op load_op = {.known = reader->history};
    (void)each_service(reader, load_service, &load_op); /* the callback never stops the iteration */
    atl_history_segments_free(load_op.known);
    reader->history = load_op.fresh;
    return reader->history;
}

static void past_info(const struct atl_history_entry *past, struct atl_task_info *info)
{
    info->state = ATL_TASK_STOPPED;
    info->ended = past->ended;
    info->progress = -1;
    (void)atl_copy(info->exit, sizeof info->exit, past->exit);
    atl_spool_read_exit(info);
    if (past->is_warned)
        info->outcome = ATL_OUTCOME_WARNINGS;
}

struct find_op {
    const char *upid;
    char dir[PATH_MAX];                   /* the task's folder, or its segment of the history */
    const struct atl_history_entry *past; /* NULL: it is in a spool */
};

static bool has_past(struct atl_task_reader *reader, uint32_t start, struct find_op *find_op)
{
    for (const struct atl_history_segment *at = load_history(reader); at != NULL; at = at->next)
        for (size_t i = 0; i < at->count; i++)
            if (at->entries[i].start == start && strcmp(at->entries[i].upid, find_op->upid) == 0) {
                find_op->past = &at->entries[i];
                return atl_copy(find_op->dir, sizeof find_op->dir, at->dir);
            }
    return false;
}

static bool has_task(const char *dir, void *user)
{
    struct find_op *find_op = user;
    int length = snprintf(find_op->dir, sizeof find_op->dir, "%s/%s", dir, find_op->upid);
    return length > 0 && (size_t)length < sizeof find_op->dir && atl_spool_has(find_op->dir, "about");
}

static enum atl_code find_task(struct atl_task_reader *reader, const char *upid, struct find_op *find_op,
                               struct atl_upid *ret_parts, struct atl_error *err)
{
    ATL_TRY(atl_upid_from_text(upid, ret_parts, err)); /* also prevents path traversal */
    find_op->upid = upid;
    find_op->past = NULL;
    if (!each_service(reader, has_task, find_op) && !has_past(reader, ret_parts->start, find_op))
        return atl_fail(err, ATL_E_ABSENT, "upid", "no such task '%s'", upid);
    return ATL_OK;
}

enum atl_code atl_task_status(struct atl_task_reader *reader, const char *upid,
                              struct atl_task_info *ret_info, struct atl_error *err)
{
    struct find_op find_op;
    struct atl_task_info info = {0};
    ATL_TRY(find_task(reader, upid, &find_op, &info.parts, err));
    (void)atl_copy(info.upid, sizeof info.upid, upid);
    if (find_op.past != NULL)
        past_info(find_op.past, &info);
    else
        read_info(reader, find_op.dir, &info);
    *ret_info = info;
    return ATL_OK;
}

char *atl_task_folder(const struct atl_task_reader *reader, const char *upid)
{
    struct find_op find_op = {.upid = upid};
    struct atl_upid parts;
    if (atl_upid_from_text(upid, &parts, NULL) != ATL_OK || !each_service(reader, has_task, &find_op))
        return NULL;
    return atl_strdup(find_op.dir);
}

/* --- all tasks --- */

struct row { /* minimal list entry, used before paging */
    const char *upid;
    const char *dir;
    const struct atl_history_entry *past; /* NULL: it is in the spool dir */
    uint32_t start;
};

struct list_op {
    struct atl_task_reader *reader;
    const struct atl_upid_filter *filter;
    struct atl_arena *arena;
    struct row *rows;
    size_t count;
    size_t capacity;
    size_t total;
    size_t page_end; /* rows up to the end of the page */
    uint32_t floor;  /* a task that started earlier cannot be on the page */
};

static int newest_first(const void *left, const void *right)
{
    const struct row *a = left;
    const struct row *b = right;
    if (a->start != b->start)
        return a->start > b->start ? -1 : 1;
    return strcmp(b->upid, a->upid);
}

/* Sorts the rows and drops those after the page. A task that is just moving to the history counts once. */
static void trim_rows(struct list_op *list_op)
{
    if (list_op->count < 2)
        return;
    qsort(list_op->rows, list_op->count, sizeof *list_op->rows, newest_first);
    size_t kept = 1;
    for (size_t i = 1; i < list_op->count && kept < list_op->page_end; i++) {
        if (newest_first(&list_op->rows[kept - 1], &list_op->rows[i]) != 0) {
            list_op->rows[kept++] = list_op->rows[i];
            continue;
        }
        list_op->total--;
        if (list_op->rows[i].past != NULL)
            list_op->rows[kept - 1] = list_op->rows[i];
    }
    list_op->count = kept;
    if (kept == list_op->page_end)
        list_op->floor = list_op->rows[kept - 1].start;
}

static void add_row(struct list_op *list_op, struct row row)
{
    list_op->total++;
    if (row.start < list_op->floor)
        return;
    ATL_APPEND(list_op->arena, list_op->rows, list_op->count, &list_op->capacity, row);
    if (list_op->count / 2 > list_op->page_end)
        trim_rows(list_op);
}

static void list_task(struct list_op *list_op, const char *dir, const char *name)
{
    struct atl_task_info info = {0};
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (length < 0 || (size_t)length >= sizeof path || !atl_copy(info.upid, sizeof info.upid, name) ||
        atl_upid_from_text(name, &info.parts, NULL) != ATL_OK)
        return;
    if (list_op->filter->id != NULL && !atl_upid_has_id(&info.parts, list_op->filter->id))
        return; /* without reading its files */
    read_info(list_op->reader, path, &info);
    if (atl_upid_passes(list_op->filter, &info.parts,
                        atl_spool_filter_text(info.exit, info.outcome == ATL_OUTCOME_WARNINGS)))
        add_row(list_op, (struct row){.upid = atl_arena_strdup(list_op->arena, name),
                                      .dir = dir,
                                      .start = info.parts.start});
}

static bool list_service(const char *dir, void *user)
{
    struct list_op *list_op = user;
    DIR *folder = opendir(dir);
    if (folder == NULL)
        return false;
    const char *kept = atl_arena_strdup(list_op->arena, dir);
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder))
        if (atl_text_begins(entry->d_name, "UPID:"))
            list_task(list_op, kept, entry->d_name);
    (void)closedir(folder);
    return false;
}

static void list_history(struct list_op *list_op)
{
    for (const struct atl_history_segment *at = load_history(list_op->reader); at != NULL; at = at->next)
        for (size_t i = at->count; i > 0; i--) {
            const struct atl_history_entry *past = &at->entries[i - 1];
            if (atl_history_passes(past, list_op->filter))
                add_row(list_op,
                        (struct row){.upid = past->upid, .dir = at->dir, .past = past, .start = past->start});
        }
}

void atl_task_list(struct atl_task_reader *reader, const struct atl_upid_filter *filter,
                   struct atl_arena *arena, struct atl_task_info **ret_infos, size_t *ret_count,
                   size_t *ret_total)
{
    struct list_op list_op = {.reader = reader, .filter = filter, .arena = arena};
    if (filter->limit == 0 || ckd_add(&list_op.page_end, filter->start, filter->limit))
        list_op.page_end = SIZE_MAX;
    (void)each_service(reader, list_service, &list_op); /* the callback never stops the iteration */
    if (filter->history && !filter->active)
        list_history(&list_op);
    trim_rows(&list_op);
    size_t start = filter->start < list_op.count ? filter->start : list_op.count;
    size_t count = list_op.count - start;
    struct atl_task_info *infos = atl_arena_array(arena, struct atl_task_info, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct row *row = &list_op.rows[start + i];
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s/%s", row->dir, row->upid); /* the length was checked before */
        (void)atl_copy(infos[i].upid, sizeof infos[i].upid, row->upid);
        enum atl_code code = atl_upid_from_text(row->upid, &infos[i].parts, NULL);
        atl_assert(code == ATL_OK); /* it was read before */
        if (row->past != NULL)
            past_info(row->past, &infos[i]);
        else
            read_info(reader, path, &infos[i]);
    }
    *ret_infos = infos;
    *ret_count = count;
    *ret_total = list_op.total;
}

void atl_task_read_errors(struct atl_task_reader *reader, const char *upid, struct atl_errors *errors)
{
    struct find_op find_op;
    struct atl_upid parts;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (find_task(reader, upid, &find_op, &parts, NULL) != ATL_OK ||
        !atl_spool_read(find_op.dir, "errors", ATL_TASK_LOG_MAX, &text))
        return;

    char *rest = text.data;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        const char *name = strsep(&line, " ");
        if (line != NULL)
            atl_errors_add(errors, name, "%s", line);
    }
}

enum atl_code atl_task_read_log(struct atl_task_reader *reader, const char *upid, struct atl_arena *arena,
                                struct atl_task_log_part *part, struct atl_error *err)
{
    struct find_op find_op;
    struct atl_upid parts;
    ATL_TRY(find_task(reader, upid, &find_op, &parts, err));
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    (void)atl_spool_read(find_op.dir, find_op.past != NULL ? upid : "log",
                         ATL_TASK_LOG_MAX + ATL_TASK_LINE_MAX, &text); /* none yet: no lines */
    const char **lines = NULL;
    size_t count = 0;
    size_t capacity = 0;
    size_t total = 0;
    const char *end = text.data + text.length;
    for (const char *at = text.data; at < end; total++) {
        const char *stop = memchr(at, '\n', (size_t)(end - at));
        size_t length = (size_t)((stop ?: end) - at);
        if (total >= part->start && (part->limit == 0 || count < part->limit)) {
            ATL_APPEND(arena, lines, count, &capacity, atl_arena_strndup(arena, at, length));
        }
        at += length + 1;
    }
    part->lines = lines;
    part->count = count;
    part->total = total;
    return ATL_OK;
}

/* --- stopping --- */

static enum atl_code create_stop_file(const char *dir, struct atl_error *err)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s/stop", dir);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, "upid", "cannot ask the task to stop: %s", strerror(errno));
    (void)close(fd);
    return ATL_OK;
}

enum atl_code atl_task_stop(struct atl_task_reader *reader, const char *upid, struct atl_error *err)
{
    struct find_op find_op;
    struct atl_task_info info = {0};
    ATL_TRY(find_task(reader, upid, &find_op, &info.parts, err));
    if (find_op.past != NULL)
        return ATL_OK;
    (void)atl_copy(info.upid, sizeof info.upid, upid);
    read_info(reader, find_op.dir, &info);
    if (info.state == ATL_TASK_STOPPED)
        return ATL_OK;
    enum atl_code code =
        create_stop_file(find_op.dir, err); /* for a task that is queued or has not written its pid yet */
    atl_spool_status_read(find_op.dir, &info);
    if (info.state != ATL_TASK_RUNNING || info.pid <= 1)
        return code;
    code = ATL_OK; /* the signal is enough, and a full disk may have refused the file */
    int pid_fd = (int)syscall(SYS_pidfd_open, (pid_t)info.pid, 0);
    if (pid_fd < 0)
        return ATL_OK; /* it has just ended */
    /* The start time detects a reused pid. Check it after opening the pidfd, to avoid a race. */
    if (atl_process_started((pid_t)info.pid) == (uint64_t)info.pstart) {
        if (syscall(SYS_pidfd_send_signal, pid_fd, SIGTERM, NULL, 0) != 0 && errno == EPERM)
            code = atl_fail(err, ATL_E_DENIED, "upid", "the task belongs to another service");
        else
            (void)kill(-(pid_t)info.pid, SIGTERM); /* its children; the worker leads its own group */
    }
    (void)close(pid_fd);
    return code;
}
