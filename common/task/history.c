/* Writes, expires and reads the segments of the task history. */
#include "task/history.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/log.h"
#include "pure/base/array.h"

constexpr int DAY_S = 24 * 3600;
constexpr int INDEX_MAX = ATL_HISTORY_SEGMENT * (ATL_UPID_MAX + ATL_TASK_EXIT_MAX + 32);

struct atl_history {
    char *spool;
    uint64_t first;          /* serial number of the first task of the newest segment */
    uint64_t next;           /* serial number of the next task */
    int64_t newest;          /* start of the newest task of that segment */
    bool sealed;             /* its last line is incomplete, so nothing may be appended */
    char last[ATL_UPID_MAX]; /* the task that was added last */
};

static char *segment_dir(const char *spool, uint64_t serial)
{
    return atl_format("%s/history/%" PRIu64, spool, serial);
}

static bool stat_index(const char *dir, struct stat *ret_status)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/index", dir);
    return lstat(path, ret_status) == 0;
}

static int greatest_first(const void *left, const void *right)
{
    const uint64_t *a = left;
    const uint64_t *b = right;
    return (*a < *b) - (*a > *b);
}

/* The serial numbers of the segments, newest first. */
static const uint64_t *list_segments(const char *spool, struct atl_arena *arena, size_t *ret_count)
{
    uint64_t *serials = NULL;
    size_t capacity = 0;
    *ret_count = 0;
    DIR *folder = opendir(atl_arena_format(arena, "%s/history", spool));
    if (folder == NULL)
        return NULL;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        if (entry->d_name[strspn(entry->d_name, "0123456789")] != '\0')
            continue;
        ATL_APPEND(arena, serials, *ret_count, &capacity, strtoull(entry->d_name, NULL, 10));
    }
    (void)closedir(folder);
    if (serials != NULL)
        qsort(serials, *ret_count, sizeof *serials, greatest_first);
    return serials;
}

/* --- reading --- */

bool atl_history_parse(char *line, struct atl_history_entry *ret_entry)
{
    struct atl_upid parts;
    char *rest = line;
    const char *upid = strsep(&rest, " ");
    const char *ended = strsep(&rest, " ");
    if (upid == NULL || ended == NULL || rest == NULL || rest[0] == '\0' ||
        atl_upid_from_text(upid, &parts, NULL) != ATL_OK)
        return false;
    *ret_entry =
        (struct atl_history_entry){.upid = upid,
                                   .exit = rest,
                                   .ended = strtoll(ended, NULL, 10),
                                   .start = parts.start,
                                   .is_warned = strchr(ended, 'w') != NULL && strcmp(rest, "OK") == 0,
                                   .node_length = (uint8_t)strlen(parts.node),
                                   .type_length = (uint8_t)strlen(parts.type),
                                   .id_length = (uint8_t)strlen(parts.id),
                                   .user_length = (uint8_t)strlen(parts.user),
                                   .upid_length = (uint8_t)strlen(upid)};
    return true;
}

static void copy_part(char *to, const char *from, size_t length)
{
    memcpy(to, from, length);
    to[length] = '\0';
}

bool atl_history_passes(const struct atl_history_entry *entry, const struct atl_upid_filter *filter)
{
    struct atl_upid parts = {.start = entry->start};
    const char *user = entry->upid + entry->upid_length - 1 - entry->user_length;
    const char *id = user - 1 - entry->id_length;
    copy_part(parts.node, entry->upid + strlen("UPID:"), entry->node_length);
    copy_part(parts.type, id - 1 - entry->type_length, entry->type_length);
    copy_part(parts.id, id, entry->id_length);
    copy_part(parts.user, user, entry->user_length);
    return atl_upid_passes(filter, &parts, atl_spool_filter_text(entry->exit, entry->is_warned));
}

/* Lines that are damaged or incomplete are left out. */
static struct atl_history_segment *read_segment(const char *dir)
{
    struct atl_history_segment *segment = atl_new0(struct atl_history_segment);
    segment->dir = atl_strdup(dir);
    segment->entries = atl_alloc0(ATL_HISTORY_SEGMENT * sizeof *segment->entries);
    char *rest = atl_spool_read(dir, "index", INDEX_MAX, &segment->text) ? segment->text.data : NULL;
    for (char *line = strsep(&rest, "\n"); rest != NULL && segment->count < ATL_HISTORY_SEGMENT;
         line = strsep(&rest, "\n"))
        if (atl_history_parse(line, &segment->entries[segment->count]))
            segment->count++;
    return segment;
}

void atl_history_segments_free(struct atl_history_segment *list)
{
    while (list != NULL) {
        struct atl_history_segment *segment = list;
        list = segment->next;
        atl_buf_done(&segment->text);
        free(segment->entries);
        free(segment->dir);
        free(segment);
    }
}

static struct atl_history_segment *reuse_or_read_segment(struct atl_history_segment **known, const char *dir,
                                                         size_t size)
{
    while (*known != NULL && ((*known)->text.length != size || strcmp((*known)->dir, dir) != 0))
        known = &(*known)->next;
    struct atl_history_segment *segment = *known;
    if (segment == NULL)
        return read_segment(dir);
    *known = segment->next;
    segment->next = NULL;
    return segment;
}

void atl_history_load(const char *spool, struct atl_history_segment **known,
                      struct atl_history_segment **fresh)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const uint64_t *serials = list_segments(spool, &arena, &count);
    for (size_t i = 0; i < count; i++) {
        ATL_FREE_AT_EXIT char *dir = segment_dir(spool, serials[i]);
        struct stat status;
        while (*fresh != NULL)
            fresh = &(*fresh)->next;
        if (stat_index(dir, &status))
            *fresh = reuse_or_read_segment(known, dir, (size_t)status.st_size);
    }
}

/* --- writing --- */

/* Continues the newest segment. */
static void resume_segment(struct atl_history *history, uint64_t serial)
{
    ATL_FREE_AT_EXIT char *dir = segment_dir(history->spool, serial);
    struct atl_history_segment *segment = read_segment(dir);
    history->first = serial;
    history->next = serial + segment->count;
    history->sealed = segment->text.length > 0;
    if (segment->count > 0) {
        const struct atl_history_entry *last = &segment->entries[segment->count - 1];
        (void)atl_copy(history->last, sizeof history->last, last->upid);
        history->newest = last->start;
        history->sealed = last->exit + strlen(last->exit) + 1 != segment->text.data + segment->text.length;
    }
    atl_history_segments_free(segment);
}

struct atl_history *atl_history_new(const char *spool)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_history *history = atl_new0(struct atl_history);
    size_t count = 0;
    const uint64_t *serials = list_segments(spool, &arena, &count);
    history->spool = atl_strdup(spool);
    if (serials != NULL)
        resume_segment(history, serials[0]);
    return history;
}

void atl_history_free(struct atl_history *history)
{
    if (history != NULL)
        free(history->spool);
    free(history);
}

/* A segment covers one day at most, so that no task is kept much longer than promised. */
static void choose_segment(struct atl_history *history, int64_t start)
{
    if (history->sealed)
        history->next++; /* the incomplete line keeps its number */
    if (history->sealed || history->next - history->first >= ATL_HISTORY_SEGMENT ||
        start / DAY_S > history->newest / DAY_S) {
        history->first = history->next;
        history->newest = start;
        history->sealed = false;
    }
    if (start > history->newest)
        history->newest = start;
}

static bool archive_log(const char *dir, const char *segment, const char *upid)
{
    ATL_FREE_AT_EXIT char *from = atl_format("%s/log", dir);
    ATL_FREE_AT_EXIT char *to = atl_format("%s/%s", segment, upid);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (link(from, to) == 0 || errno == EEXIST ||
        !atl_spool_read(dir, "log", ATL_TASK_LOG_MAX + ATL_TASK_LINE_MAX, &text))
        return true;
    /* The spare spool is on another file system. */
    return atl_spool_write(segment, upid, text.data, text.length, 0640, NULL) == ATL_OK;
}

static bool append_to_index(struct atl_history *history, const char *segment,
                            const struct atl_task_info *info)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/index", segment);
    ATL_FREE_AT_EXIT char *line = atl_format("%s %" PRId64 "%s %s\n", info->upid, info->ended,
                                             info->outcome == ATL_OUTCOME_WARNINGS ? "w" : "",
                                             info->exit[0] != '\0' ? info->exit : "unknown");
    const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = history->newest}};
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (fd < 0)
        return false;
    ssize_t written = write(fd, line, strlen(line));
    bool complete = written == (ssize_t)strlen(line);
    history->sealed = written > 0 && !complete;
    (void)futimens(fd, times); /* on failure the segment is kept a little longer */
    (void)close(fd);
    return complete;
}

bool atl_history_add(struct atl_history *history, const char *dir, const struct atl_task_info *info)
{
    if (strcmp(history->last, info->upid) == 0)
        return true; /* the agent was killed before it removed the folder */
    choose_segment(history, info->parts.start);
    ATL_FREE_AT_EXIT char *top = atl_format("%s/history", history->spool);
    ATL_FREE_AT_EXIT char *segment = segment_dir(history->spool, history->first);
    (void)mkdir(top, 0750); /* both usually exist; any other failure shows below */
    (void)mkdir(segment, 0750);
    if (!archive_log(dir, segment, info->upid) || !append_to_index(history, segment, info))
        return false;
    history->next++;
    (void)atl_copy(history->last, sizeof history->last, info->upid);
    return true;
}

void atl_history_expire(const struct atl_history *history, int64_t now)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const uint64_t *serials = list_segments(history->spool, &arena, &count);
    for (; count > 0; count--) {
        ATL_FREE_AT_EXIT char *dir = segment_dir(history->spool, serials[count - 1]);
        struct stat status;
        bool young = stat_index(dir, &status) && now - status.st_mtime <= (int64_t)ATL_HISTORY_DAYS * DAY_S;
        if (young && history->next <= serials[count - 1] + ATL_HISTORY_MAX)
            return;
        if (young)
            atl_log(ATL_NOTICE, "task-history-full",
                    "the history holds more than %d tasks; the oldest are removed early", ATL_HISTORY_MAX);
        atl_spool_remove(dir);
    }
}
