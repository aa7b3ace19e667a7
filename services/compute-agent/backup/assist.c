/* The service JobAssist: the steps of a backup job that need root. backup-agent is not trusted. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/assist.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/backup.h"
#include "backup/failed_logs.h"
#include "backup/restore_test.h"
#include "bus/handlers.h"
#include "guest/repairs.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_identity.h"
#include "pure/storage/archive_name.h"
#include "pure/storage/retention.h"
#include "tool/mail.h"

constexpr int LINES_MAX = 1000;
constexpr atl_ns MAIL_TIMEOUT = 2 * ATL_MINUTE;
static enum atl_code read_task(struct compute_agent *compute, const Atoll__Backup__V1__FollowRequest *follow,
                               struct atl_arena *arena, Atoll__Backup__V1__FollowReply *reply,
                               struct atl_error *err)
{
    struct atl_task_info *info = atl_arena_new(arena, struct atl_task_info);
    struct atl_task_log_part part = {.start = follow->start, .limit = LINES_MAX};
    ATL_TRY(atl_task_status(compute->reader, follow->upid, info, err));
    if (strstr(info->parts.type, "backup") == NULL)
        return atl_fail(err, ATL_E_DENIED, "upid", "the task is not part of a backup");
    /* after the status, so that no line is missed */
    ATL_TRY(atl_task_read_log(compute->reader, follow->upid, arena, &part, err));
    pb_backup_follow_reply_set_line(reply, part.lines, part.count);
    if (info->progress >= 0) {
        pb_backup_follow_reply_set_progress(reply, info->progress);
        reply->progress_text = info->progress_text;
        pb_backup_follow_reply_set_waits_for_guest(
            reply, strcmp(info->progress_text, COMPUTE_BACKUP_SHUTDOWN_TEXT) == 0);
    }
    if (info->state == ATL_TASK_STOPPED && part.start + part.count >= part.total)
        reply->exit = info->exit;
    return ATL_OK;
}

static enum atl_code handle_follow(struct compute_agent *compute, struct atl_request *request,
                                   const Atoll__Backup__V1__FollowRequest *in, struct atl_error *err)
{
    auto reply = pb_backup_follow_reply();
    ATL_TRY(read_task(compute, in, atl_request_arena(request), &reply, err));
    return atl_request_reply(request, &reply.base);
}

static enum atl_code send_mail(struct atl_task *task, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const Atoll__Backup__V1__Mail *mail = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__backup__v1__mail, &mail, err));
    if (mail->n_recipient == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the task's specification is damaged");

    for (size_t i = 0; i < mail->n_recipient; i++)
        atl_buf_printf(&text, i == 0 ? "To: %s" : ",\n %s", mail->recipient[i]);
    atl_buf_printf(&text,
                   "\nFrom: Atoll <root>\nSubject: %s\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n"
                   "Content-Type: text/plain; charset=UTF-8\nContent-Transfer-Encoding: 8bit\n\n",
                   mail->subject);
    if (mail->body.len > 0)
        atl_buf_add(&text, mail->body.data, mail->body.len);

    const struct atl_mail letter = {.to = (const char *const *)mail->recipient,
                                    .to_count = mail->n_recipient,
                                    .text = text.data,
                                    .text_size = text.length};
    ATL_TRY(atl_mail_send(&letter, MAIL_TIMEOUT, err));
    atl_task_log(task, "sent the mail '%s'", mail->subject);
    return ATL_OK;
}

struct archive {
    const char *file;
    size_t stem_length;
    int64_t local_time;
};

static int newest_first(const void *a, const void *b)
{
    const struct archive *left = a;
    const struct archive *right = b;
    return (left->local_time < right->local_time) - (left->local_time > right->local_time);
}

static struct archive *list_archives(DIR *folder, const Atoll__Backup__V1__FinishFolderRequest *request,
                                     struct atl_arena *arena, size_t *ret_count)
{
    struct archive *archives = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        struct atl_archive_name name;
        if (!atl_archive_name_parse(entry->d_name, &name) || !name.standard ||
            name.vmid != request->backup->vmid || strcmp(name.kind, request->kind) != 0)
            continue;
        ATL_APPEND(
            arena, archives, count, &capacity,
            (struct archive){atl_arena_strdup(arena, entry->d_name), name.stem_length, timegm(&name.time)});
    }
    if (count > 0)
        qsort(archives, count, sizeof *archives, newest_first);
    *ret_count = count;
    return archives;
}

static const char *read_archive_identity(int folder_fd, const char *file, struct atl_arena *arena)
{
    char text[2 * ATL_GUEST_IDENTITY_SIZE];
    const struct atl_fs_read_options options = {.folder_fd = &folder_fd};
    (void)atl_fs_read_text(atl_arena_format(arena, "%s." ATL_ARCHIVE_IDENTITY, file), text, sizeof text,
                           &options, NULL);
    return atl_guest_identity_is_valid(text) ? atl_arena_strdup(arena, text) : NULL;
}

/* The newest archive is that of the present guest. */
static enum atl_code prune_folder(struct atl_task *task, DIR *folder,
                                  const Atoll__Backup__V1__FinishFolderRequest *request,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_retention retention;
    size_t count = 0;
    int fd = dirfd(folder);
    ATL_TRY(atl_retention_parse(request->retention, &retention, err));
    const struct archive *archives = list_archives(folder, request, &arena, &count);
    struct atl_retained *marks = atl_arena_array(&arena, struct atl_retained, count + 1);
    const char *present = count > 0 ? read_archive_identity(fd, archives[0].file, &arena) : NULL;
    for (size_t i = 0; i < count; i++) {
        const char *identity = read_archive_identity(fd, archives[i].file, &arena);
        marks[i].local_time = archives[i].local_time;
        marks[i].protected =
            atl_guest_identity_compare(identity, present) == ATL_GUEST_OTHER ||
            faccessat(fd, atl_arena_format(&arena, "%s.protected", archives[i].file), F_OK, 0) == 0;
    }
    atl_retention_apply(&retention, marks, count);
    for (size_t i = 0; i < count; i++) {
        const char *file = archives[i].file;
        if (marks[i].keep || marks[i].protected)
            continue;
        if (unlinkat(fd, file, 0) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", file, strerror(errno));
        (void)unlinkat(fd, atl_arena_format(&arena, "%.*s.log", (int)archives[i].stem_length, file), 0);
        (void)unlinkat(fd, atl_arena_format(&arena, "%s.notes", file), 0);
        (void)unlinkat(fd, atl_arena_format(&arena, "%s." ATL_ARCHIVE_IDENTITY, file), 0);
        (void)unlinkat(fd, atl_arena_format(&arena, "%s." ATL_ARCHIVE_DIGEST, file), 0);
        atl_backup_remove_failed_logs(fd, file);
        atl_task_log(task, "pruned %s", file);
    }
    return ATL_OK;
}

static enum atl_code write_log(int folder_fd, const Atoll__Backup__V1__FinishFolderRequest *request,
                               struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct tm local = {0};
    time_t when = (time_t)request->backup->time;
    (void)localtime_r(&when, &local);
    const char *archive = atl_archive_name_build(request->kind, request->backup->vmid, &local, NULL, &arena);
    const struct atl_fs_write_options options = {.folder_fd = &folder_fd, .open_flags = O_CREAT | O_EXCL};
    return atl_fs_write(atl_arena_format(&arena, "%.*s.log", (int)strcspn(archive, "."), archive),
                        request->log.data, request->log.len, &options, err);
}

static enum atl_code finish_folder(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Backup__V1__FinishFolderRequest *request = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__backup__v1__finish_folder_request, &request, err));
    if (request->backup->dumpdir == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the task's specification is damaged");
    DIR *folder = opendir(request->backup->dumpdir);
    if (folder == NULL)
        return atl_fail(err, ATL_E_IO, "dumpdir", "cannot open '%s': %s", request->backup->dumpdir,
                        strerror(errno));
    enum atl_code code = request->log.len > 0 ? write_log(dirfd(folder), request, err) : ATL_OK;
    if (code == ATL_OK && request->retention != NULL)
        code = prune_folder(task, folder, request, err);
    (void)closedir(folder);
    return code;
}

static void handle_send_mail(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__Mail *in)
{
    compute_backup_task_reply(compute, request, "backupmail", 0, "root@pam", &in->base);
}

static void handle_finish_folder(struct compute_agent *compute, struct atl_request *request,
                                 const Atoll__Backup__V1__FinishFolderRequest *in)
{
    compute_backup_task_reply(compute, request, "backupfolder", 0, "root@pam", &in->base);
}

static void handle_test_restore(struct compute_agent *compute, struct atl_request *request,
                                const Atoll__Backup__V1__TestRestoreRequest *in)
{
    compute_backup_task_reply(compute, request, "backuptest", 0, "root@pam", &in->base);
}

static enum compute_finding find_test_restore(void *, const struct compute_survey *survey,
                                              struct compute_repair *ret_repair)
{
    struct compute_agent *compute = survey->compute;
    if (survey->vmid != 0 ||
        !compute_restore_test_has_leftovers(compute->reader, compute->program->state_dir))
        return COMPUTE_FOUND_NOTHING;
    *ret_repair = (struct compute_repair){
        .operation = "backuptest",
        .origin = atl_arena_format(survey->arena, "found at %" PRId64, atl_clock_monotonic()),
        .type = "backuptestend",
        .spec = &pb_task_nothing_new(survey->arena)->base};
    return COMPUTE_FOUND_UNFINISHED;
}

static void on_task_changed(void *self, const struct atl_task_info *info)
{
    if (info->state == ATL_TASK_STOPPED && strcmp(info->parts.type, "backuptest") == 0)
        compute_repairs_watch(self, 0);
}

ATL_HANDLERS(backup_v1_JobAssist, struct compute_agent, .Follow_try = handle_follow,
             .SendMail = handle_send_mail, .FinishFolder = handle_finish_folder,
             .TestRestore = handle_test_restore);

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    *ret_self = compute;
    compute_repairs_add_finder(compute, COMPUTE_FINDER_TEST_RESTORE, find_test_restore, NULL);
    compute_repairs_watch(compute, 0);
    ATL_SERVE(compute->bus, backup_v1_JobAssist, compute);
    return ATL_OK;
}

static const struct atl_task_type tasks[] = {{"backupmail", send_mail},
                                             {"backupfolder", finish_folder},
                                             {"backuptest", compute_restore_test_task},
                                             {"backuptestend", compute_restore_test_cleanup}};

const struct compute_module compute_job_assist_module = {.name = "job-assist",
                                                         .open = open_module,
                                                         .tasks = tasks,
                                                         .task_count = ATL_COUNT(tasks),
                                                         .task_changed = on_task_changed};
