/* BackupPlaces.GiveFolder: gives the folder of a backup store to backup-agent's user. */
#include "core/store_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/place.pb-c.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/listing.h"
#include "core/types.h"
#include "drivers/dir.h"

#define STORE_USER "atoll-backup"
constexpr int DEPTH_MAX = 24; /* a store has seven levels of namespaces, each with two folders */

static enum atl_code fail_at(const char *path, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, "path", "cannot use '%s': %s", path, strerror(errno));
}

/* Checks the real path of an open folder, followed by `rest`. */
static enum atl_code check_place(const struct storage_store_rules *rules, int folder, const char *rest,
                                 struct atl_error *err)
{
    char real[STORAGE_PATH_MAX];
    ATL_FREE_AT_EXIT char *link = atl_format("/proc/self/fd/%d", folder);
    ssize_t length = readlink(link, real, sizeof real);
    if (length <= 0 || (size_t)length == sizeof real)
        return atl_fail(err, ATL_E_INVALID, "path", "the path is too long");
    ATL_FREE_AT_EXIT char *path = atl_format("%.*s/%s", length == 1 ? 0 : (int)length, real, rest);
    return storage_check_store_folder(rules, path, err);
}

/* Opens the folder, and creates it and its parents as needed. */
static enum atl_code open_folder(const struct storage_store_rules *rules, const char *path, int *ret_fd,
                                 struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int at = files_open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (const char *rest = path + 1; *rest != '\0'; rest += *rest == '/') {
        ATL_FREE_AT_EXIT char *part = atl_format("%.*s", (int)strcspn(rest, "/"), rest);
        ATL_TRY(check_place(rules, at, rest, err));
        if (!files_exists(at, part) && files_mkdirat(at, part, 0755) != 0 && errno != EEXIST)
            return fail_at(path, err);
        int next = files_openat(at, part, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
        if (next < 0)
            return fail_at(path, err);
        storage_close_fd(&at);
        at = next;
        rest += strlen(part);
    }
    *ret_fd = ATL_STEAL_FD(at);
    return check_place(rules, *ret_fd, "", err);
}

static bool is_content(const char *name)
{
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strcmp(name, "lost+found") != 0;
}

static bool is_empty(int folder)
{
    DIR *stream = files_stream(folder);
    if (stream == NULL)
        return false;
    const struct dirent *entry = readdir(stream);
    while (entry != NULL && !is_content(entry->d_name))
        entry = readdir(stream);
    bool empty = entry == NULL;
    (void)closedir(stream);
    return empty;
}

/* Changes a folder after its content, so that the owner of the top folder shows that the work is complete. */
static bool give_tree(int folder, const struct passwd *user, int depth)
{
    DIR *stream = depth < DEPTH_MAX ? files_stream(folder) : NULL;
    bool good = stream != NULL;
    for (const struct dirent *entry = NULL; good && (entry = readdir(stream)) != NULL;) {
        if (!is_content(entry->d_name))
            continue;
        ATL_CLOSE_AT_EXIT int child =
            files_openat(folder, entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
        good = child >= 0 ? give_tree(child, user, depth + 1)
                          : files_chown(folder, entry->d_name, user->pw_uid, user->pw_gid) == 0;
    }
    int cause = errno;
    if (stream != NULL)
        (void)closedir(stream);
    errno = cause;
    return good && files_chown(folder, "", user->pw_uid, user->pw_gid) == 0;
}

static enum atl_code give_folder(const struct storage_store_rules *rules, const char *path,
                                 struct atl_error *err)
{
    struct passwd user;
    struct passwd *found = NULL;
    char texts[1024];
    struct stat st;
    ATL_CLOSE_AT_EXIT int folder = -1;
    if (path == NULL)
        return atl_fail(err, ATL_E_INVALID, "path", "give an absolute path without spaces, '.' or '..'");
    if (getpwnam_r(STORE_USER, &user, texts, sizeof texts, &found) != 0 || found == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the user " STORE_USER " does not exist");
    ATL_TRY(open_folder(rules, path, &folder, err));
    bool is_store = files_stat(folder, ".chunks", &st) == 0 && S_ISDIR(st.st_mode);
    if (fstat(folder, &st) == 0 && st.st_uid == user.pw_uid)
        return ATL_OK;
    if (!is_store && !is_empty(folder))
        return atl_fail(err, ATL_E_INVALID, "path", "'%s' is neither empty nor a backup store", path);
    return files_fchmod(folder, 0750) == 0 && give_tree(folder, &user, 0) ? ATL_OK : fail_at(path, err);
}

static void act_give(struct storage_job *job)
{
    const Atoll__Backup__V1__GiveFolderRequest *give = (const void *)job->input;
    const struct storage_store_rules rules = {.config = &job->config,
                                              .state_dir = job->agent->program->state_dir};
    job->code = give_folder(&rules, storage_path_plain(give->path, &job->arena), &job->err);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

void storage_rpc_give_folder(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Backup__V1__GiveFolderRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->is_slow = true;
    storage_job_submit(job, act_give);
}
