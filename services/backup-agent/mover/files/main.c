/*
 * atoll-backup-files: moves the stream of a container's files to or from a backup, as the user nobody.
 *
 * Standard input holds a FilesJob. A backup prints lines for the task's log. On failure, the program prints
 * one line on stderr.
 */
/* Security of backup-files. User: nobody. Outside input: backups. */
#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "atoll/backup/v1/files.msg.h"
#include "files.h"
#include "io/fs.h"
#include "pure/codec/codec.h"

constexpr int JOB_BYTES_MAX = 4 << 20;
constexpr int NOBODY = 65534;
constexpr int FIRST_FD = 3;

static enum atl_code drop_privileges(struct atl_error *err)
{
    if ((geteuid() == 0 && (setgroups(0, NULL) != 0 || setresgid(NOBODY, NOBODY, NOBODY) != 0 ||
                            setresuid(NOBODY, NOBODY, NOBODY) != 0)) ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot drop privileges: %s", strerror(errno));
    return ATL_OK;
}

/* place: NULL for an archive. */
static enum atl_code describe_backup(const struct atl_pbs_place *place, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf config = {0};
    ATL_BUF_AT_EXIT struct atl_buf firewall = {0};
    bool is_split = false;
    if (place != NULL)
        ATL_TRY(backup_files_describe_snapshot(place, &config, &firewall, &is_split, err));
    else
        ATL_TRY(backup_files_describe_archive(FIRST_FD, &config, &firewall, err));
    if (config.data == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "it does not contain the configuration of a container");
    if (config.length > BACKUP_FILES_TEXT_MAX || firewall.length > BACKUP_FILES_TEXT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "its configuration is too large");
    auto contents = pb_backup_files_contents();
    contents.config = config.data;
    contents.firewall = firewall.data;
    pb_backup_files_contents_set_is_split(&contents, is_split);
    ATL_FREE_AT_EXIT uint8_t *packed = atl_alloc0(protobuf_c_message_get_packed_size(&contents.base));
    return atl_write_all(STDOUT_FILENO, packed, protobuf_c_message_pack(&contents.base, packed))
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot print the configuration");
}

static enum atl_code run_job(const Atoll__Backup__V1__FilesJob *job, bool *has_reused, struct atl_error *err)
{
    const bool is_backup = strcmp(job->action, "backup") == 0;
    const bool is_restore = strcmp(job->action, "restore") == 0;
    if (job->place->repository == NULL) {
        if (is_backup)
            return backup_files_compress(job, FIRST_FD + 1, FIRST_FD, err);
        return is_restore ? backup_files_decompress(FIRST_FD, FIRST_FD + 1, err) : describe_backup(NULL, err);
    }
    ATL_PBS_PLACE_AT_EXIT struct atl_pbs_place place = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    ATL_TRY(atl_pbs_place_init(&place, job->place, err));
    if (is_backup)
        return backup_files_write_snapshot(job, &place, FIRST_FD, has_reused, err);
    if (strcmp(job->action, "check") == 0)
        return backup_files_check_snapshot(&place, err);
    if (is_restore && job->in_place)
        return backup_files_send_differences(&place, FIRST_FD, err);
    return is_restore ? backup_files_read_snapshot(&place, job->live, FIRST_FD, err)
                      : describe_backup(&place, err);
}

int main(void)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    struct atl_error error = {0};
    bool has_reused = false;
    const void *job = atl_fs_read_fd(STDIN_FILENO, JOB_BYTES_MAX, &input)
                          ? atl_unpack(&atl_msg_backup_v1_FilesJob, input.data, input.length, &arena)
                          : NULL;
    if (job == NULL)
        (void)atl_fail(&error, ATL_E_INVALID, NULL, "atoll-backup-files is a helper of compute-agent");
    else if (drop_privileges(&error) == ATL_OK && run_job(job, &has_reused, &error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    if (error.reason == ATL_REASON_STREAM_ENDED)
        return ATL_FILE_STREAM_BROKEN;
    return has_reused && (error.code == ATL_E_INVALID || error.code == ATL_E_ABSENT) ? ATL_FILE_STREAM_RETRY
                                                                                     : 1;
}
