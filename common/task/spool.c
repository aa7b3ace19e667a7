/* The files of a task's spool folder. */
#include "task/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/lock.h"
#include "io/log.h"
#include "pure/base/reason.h"

constexpr int STATUS_MAX = 4096;

static bool join_path(char path[PATH_MAX], const char *dir, const char *name)
{
    int length = snprintf(path, PATH_MAX, "%s/%s", dir, name);
    return length > 0 && length < PATH_MAX;
}

const char *atl_spool_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

enum atl_code atl_spool_write(const char *dir, const char *name, const void *bytes, size_t size,
                              unsigned int mode, struct atl_error *err)
{
    char path[PATH_MAX];
    if (!join_path(path, dir, name))
        return atl_fail(err, ATL_E_IO, NULL, "the path of the spool '%s' is too long", dir);
    return atl_fs_replace(path, bytes, size, &(const struct atl_fs_replace_options){.mode = mode}, err);
}

bool atl_spool_read(const char *dir, const char *name, size_t max_size, struct atl_buf *buf)
{
    char path[PATH_MAX];
    const struct atl_fs_read_options options = {.open_flags = O_NOFOLLOW};
    return join_path(path, dir, name) && atl_fs_read(path, max_size, &options, buf, NULL) == ATL_OK;
}

static bool share_file(const char *dir, const char *name, mode_t mode)
{
    char path[PATH_MAX];
    if (!join_path(path, dir, name))
        return false;
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW, 0600);
    return fd >= 0 && fchmod(fd, mode) == 0;
}

enum atl_code atl_spool_share(const char *dir, struct atl_error *err)
{
    if (!share_file(dir, "spec", 0644) || !share_file(dir, "log", 0666))
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s' to its worker: %s", dir, strerror(errno));
    return ATL_OK;
}

/* --- status --- */

static const char *const state_names[] = {
    [ATL_TASK_QUEUED] = "queued", [ATL_TASK_RUNNING] = "running", [ATL_TASK_STOPPED] = "stopped"};
static const char *const outcome_names[] = {[ATL_OUTCOME_NONE] = "none",
                                            [ATL_OUTCOME_OK] = "ok",
                                            [ATL_OUTCOME_WARNINGS] = "warnings",
                                            [ATL_OUTCOME_FAILED] = "failed",
                                            [ATL_OUTCOME_INTERRUPTED] = "interrupted"};

/* Records the end of a task on a full disk, in the block of its old status. A task without a status never
 * began its work, so its status is appended to the file `about` and gets that file's block. */
static bool reuse_block(const char *dir, const struct atl_buf *text)
{
    char status[PATH_MAX];
    char about[PATH_MAX];
    if (!join_path(status, dir, "status") || !join_path(about, dir, "about"))
        return false;
    (void)!link(about, status); /* fails if there is a status */
    int fd = open(status, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return false;
    bool written =
        atl_write_all(fd, "\n", 1) && atl_write_all(fd, text->data, text->length); /* later lines win */
    return close(fd) == 0 && written;
}

enum atl_code atl_spool_status_write(const char *dir, const struct atl_task_info *info, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_printf(&text, "state %s\npid %" PRId64 "\npstart %" PRId64 "\n", state_names[info->state],
                   info->pid, info->pstart);
    if (info->progress >= 0)
        atl_buf_printf(&text, "progress %.4f %s\n", info->progress, info->progress_text);
    if (info->state == ATL_TASK_STOPPED)
        atl_buf_printf(&text, "ended %" PRId64 "\nexit %s\noutcome %s\nreason %u\n", info->ended, info->exit,
                       outcome_names[info->outcome], info->reason);
    if (info->state == ATL_TASK_STOPPED && info->coding[0] != '\0')
        atl_buf_printf(&text, "coding %s\n", info->coding);
    enum atl_code code = atl_spool_write(dir, "status", text.data, text.length, 0640, err);
    if (code != ATL_OK && info->state == ATL_TASK_STOPPED && reuse_block(dir, &text))
        return ATL_OK;
    return code;
}

static void parse_progress(const char *value, struct atl_task_info *info)
{
    char *end = NULL;
    double done = strtod(value, &end);
    info->progress = done >= 0 && done <= 1 ? done : -1;
    if (*end == ' ')
        (void)atl_copy(info->progress_text, sizeof info->progress_text, end + 1);
}

static void parse_line(const char *key, const char *value, struct atl_task_info *info)
{
    if (strcmp(key, "state") == 0) {
        for (size_t i = 0; i < ATL_COUNT(state_names); i++)
            if (strcmp(value, state_names[i]) == 0)
                info->state = (enum atl_task_state)i;
    } else if (strcmp(key, "pid") == 0) {
        info->pid = strtoll(value, NULL, 10);
    } else if (strcmp(key, "pstart") == 0) {
        info->pstart = strtoll(value, NULL, 10);
    } else if (strcmp(key, "ended") == 0) {
        info->ended = strtoll(value, NULL, 10);
    } else if (strcmp(key, "exit") == 0) {
        (void)atl_copy(info->exit, sizeof info->exit, value);
    } else if (strcmp(key, "outcome") == 0) {
        for (size_t i = 0; i < ATL_COUNT(outcome_names); i++)
            if (strcmp(value, outcome_names[i]) == 0)
                info->outcome = (enum atl_outcome)i;
    } else if (strcmp(key, "reason") == 0) {
        info->reason = atl_reason_from_number(strtoull(value, NULL, 10));
    } else if (strcmp(key, "coding") == 0) {
        (void)atl_copy(info->coding, sizeof info->coding, value);
    } else if (strcmp(key, "progress") == 0) {
        parse_progress(value, info);
    }
}

void atl_spool_read_exit(struct atl_task_info *info)
{
    info->coding[0] = '\0';
    info->outcome = atl_outcome_from_text(info->exit);
    info->reason = atl_reason_from_text(ATL_E_UNKNOWN, info->exit);
}

const char *atl_spool_filter_text(const char *exit, bool is_warned)
{
    return is_warned ? "WARNINGS: 1" : exit;
}

void atl_spool_status_parse(char *text, struct atl_task_info *info)
{
    char *rest = text;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        char *value = strchr(line, ' ');
        if (value == NULL)
            continue;
        *value++ = '\0';
        parse_line(line, value, info);
    }
    if (info->state == ATL_TASK_STOPPED && info->exit[0] == '\0')
        (void)atl_copy(info->exit, sizeof info->exit, "unknown");
    if (info->state != ATL_TASK_STOPPED)
        info->exit[0] = '\0';
    if (info->state != ATL_TASK_STOPPED ||
        info->outcome == ATL_OUTCOME_NONE) /* a status without an outcome has only its text */
        atl_spool_read_exit(info);
}

void atl_spool_status_read(const char *dir, struct atl_task_info *info)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    info->state = ATL_TASK_QUEUED;
    info->pid = info->pstart = info->ended = 0;
    info->progress = -1;
    info->progress_text[0] = info->exit[0] = info->coding[0] = '\0';
    info->outcome = ATL_OUTCOME_NONE;
    info->reason = ATL_REASON_NONE;
    if (atl_spool_read(dir, "status", STATUS_MAX, &text))
        atl_spool_status_parse(text.data, info);
}

/* --- lock, log and removal --- */

bool atl_spool_has(const char *dir, const char *name)
{
    char path[PATH_MAX];
    return join_path(path, dir, name) && access(path, F_OK) == 0;
}

bool atl_spool_locked(const char *dir)
{
    char path[PATH_MAX];
    return join_path(path, dir, "lock") && atl_lock_is_held(path);
}

static void clean_line(char line[ATL_TASK_LINE_MAX + 1], const char *text)
{
    size_t length = 0;
    for (; length < ATL_TASK_LINE_MAX - 1 && text[length] != '\0'; length++)
        line[length] = (unsigned char)text[length] < 0x20 && text[length] != '\t' ? '?' : text[length];
    line[length] = '\n';
    line[length + 1] = '\0';
}

bool atl_spool_log(const char *dir, const char *text)
{
    return atl_spool_append(dir, "log", text);
}

bool atl_spool_append(const char *dir, const char *name, const char *text)
{
    char path[PATH_MAX];
    char line[ATL_TASK_LINE_MAX + 1];
    if (!join_path(path, dir, name))
        return false;
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (fd < 0)
        return false;
    struct stat status;
    bool has_space = fstat(fd, &status) == 0 && status.st_size < ATL_TASK_LOG_MAX;
    clean_line(line, text);
    bool written = has_space && atl_write_all(fd, line, strlen(line)); /* one write: lines never mix */
    (void)close(fd);
    return written;
}

void atl_spool_set_end(struct atl_task_info *info, enum atl_outcome outcome, const char *detail)
{
    static const char *const prefixes[] = {[ATL_OUTCOME_OK] = "OK",
                                           [ATL_OUTCOME_WARNINGS] = "WARNINGS: ",
                                           [ATL_OUTCOME_FAILED] = "",
                                           [ATL_OUTCOME_INTERRUPTED] = "interrupted: "};
    atl_assert(outcome != ATL_OUTCOME_NONE);
    info->state = ATL_TASK_STOPPED;
    info->outcome = outcome;
    const bool is_done = outcome == ATL_OUTCOME_WARNINGS && detail[0] == '\0';
    (void)snprintf(info->exit, sizeof info->exit, "%s%s", prefixes[is_done ? ATL_OUTCOME_OK : outcome],
                   detail);
    if (outcome == ATL_OUTCOME_FAILED && atl_outcome_is_success(atl_outcome_from_text(info->exit)))
        (void)atl_copy(info->exit, sizeof info->exit, "failed"); /* clients see only the text */
    for (char *at = info->exit; *at != '\0'; at++)
        if ((unsigned char)*at < 0x20)
            *at = ' '; /* it is one line of the status */
}

void atl_spool_finish(const char *dir, struct atl_task_info *info, enum atl_outcome outcome,
                      const char *detail)
{
    struct atl_error err = {0};
    atl_spool_set_end(info, outcome, detail);
    info->ended = atl_clock_wall_seconds();
    ATL_FREE_AT_EXIT char *line =
        atl_format("TASK %s%s", atl_outcome_is_success(outcome) ? "" : "ERROR: ", info->exit);
    (void)atl_spool_log(dir, line); /* may fail on a full disk; the status also records the end */
    if (atl_spool_status_write(dir, info, &err) != ATL_OK)
        atl_log(ATL_ERROR, "task-end-not-written", "%s", err.text);
}

void atl_spool_remove(const char *dir)
{
    DIR *folder = opendir(dir);
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            (void)unlinkat(dirfd(folder), entry->d_name,
                           0); /* after a failure, the folder remains for a later attempt */
    (void)closedir(folder);
    (void)rmdir(dir);
}
