/* The tasks that download a file to a storage, and the lists of templates. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/image/v1/work.msg.h"
#include "drivers/bin.h"
#include "images/download.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "task/undone.h"
#include "task/wait.h"
#include "tools/source.h"

constexpr int RESERVE_MAX = 1 << 30;
constexpr int RESERVE_SHARE = 20;

struct download_op {
    struct atl_task *task;
    const Atoll__Image__V1__DownloadJob *job;
    struct atl_arena arena;
    struct storage_target target;
    struct storage_volume volume;
    struct storage_slot slot; /* the data so far */
};

/* Downloads of one file wait for each other, so that many launches download their image once. */
static enum atl_code lock_volume(struct download_op *op, int *ret_fd, struct atl_error *err)
{
    const char *path =
        atl_arena_format(&op->arena, "%s/storage-agent/downloads.lock", atl_task_state_dir(op->task));
    struct flock range = {.l_type = F_WRLCK,
                          .l_start = (off_t)(atl_fnv64_text(ATL_FNV64_INIT, op->job->volid) >> 2),
                          .l_len = 1};
    struct atl_wait wait = atl_task_wait(op->task, ATL_NO_TIMEOUT, 100 * ATL_MS);
    *ret_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (bool is_first = true; *ret_fd < 0 || fcntl(*ret_fd, F_OFD_SETLK, &range) != 0; is_first = false) {
        if (*ret_fd < 0 || (errno != EAGAIN && errno != EACCES))
            return atl_fail(err, ATL_E_IO, NULL, "cannot lock '%s': %s", path, strerror(errno));
        if (is_first)
            atl_task_log(op->task, "waiting for another download of this file");
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the download was stopped");
    }
    return ATL_OK;
}

/* ret_is_needed: false if the volume that exists is the result. Clients match the text of the refusal. */
static enum atl_code check_existing(struct download_op *op, bool *ret_is_needed, struct atl_error *err)
{
    const Atoll__Image__V1__Fetch *fetch = op->job->fetch;
    const char *rule = op->job->if_exists ?: "refuse";
    ATL_CLOSE_AT_EXIT int fd = -1;
    *ret_is_needed = strcmp(rule, "replace") == 0 ||
                     op->target.driver->open(op->target.storage, &op->volume, &fd, NULL) != ATL_OK ||
                     (strcmp(rule, "keep") == 0 &&
                      !storage_origin_fits(storage_source_origin(fd, &op->arena), op->job->origin)) ||
                     (strcmp(rule, "renew") == 0 && !atl_text_is(storage_source_origin(fd, &op->arena), ""));
    if (*ret_is_needed)
        return ATL_OK;
    const bool can_compare = fetch->algorithm != NULL && op->job->unpacker == NULL;
    if (strcmp(rule, "keep") != 0 &&
        (!can_compare ||
         storage_task_check_sum(op->task, fd, fetch->algorithm, fetch->checksum, NULL) != ATL_OK))
        return atl_fail(err, ATL_E_EXISTS, "filename", "refusing to override existing file '%s'",
                        op->job->volid);
    atl_task_log(op->task, "%s is already there", op->job->volid);
    return ATL_OK;
}

/* A full storage pauses the guests on it, so a download leaves a little space. */
static enum atl_code open_slot(struct download_op *op, struct storage_slot *ret_slot,
                               uint64_t *ret_free_bytes, struct atl_error *err)
{
    struct storage_usage usage = {0};
    enum atl_code code = op->target.driver->read_usage(op->target.storage, &usage, err);
    usage.avail_bytes += storage_bin_bytes(op->target.storage);
    const uint64_t reserve = usage.avail_bytes / RESERVE_SHARE;
    *ret_free_bytes = usage.avail_bytes - (reserve < RESERVE_MAX ? reserve : RESERVE_MAX);
    return code == ATL_OK ? op->target.driver->begin_download(op->target.storage, ret_slot, err) : code;
}

static enum atl_code fetch_file(struct download_op *op, struct atl_error *err)
{
    Atoll__Image__V1__Fetch fetch = *op->job->fetch;
    fetch.has_free_bytes = true;
    ATL_TRY(open_slot(op, &op->slot, &fetch.free_bytes, err));
    /* A descriptor of its own does not share the lock, so a program that outlives this task cannot hold it.
     */
    ATL_CLOSE_AT_EXIT int output = files_reopen(op->slot.fd, O_WRONLY);
    if (output < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the new file: %s", strerror(errno));
    return storage_fetcher_run(
        &(const struct storage_fetcher){.job = &fetch, .output = output, .task = op->task}, &op->arena, NULL,
        err);
}

static void show_filtered(double share, void *user)
{
    atl_task_progress(user, share, "unpacking");
}

/* Replaces the data by the output of the program. */
static enum atl_code filter_file(struct download_op *op, const char *program, bool packs,
                                 struct atl_error *err)
{
    struct storage_slot result = {.fd = -1};
    struct atl_error cause = {0};
    struct storage_unpack unpack = {.program = program,
                                    .packs = packs,
                                    .from = op->slot.fd,
                                    .cancel = atl_task_cancel(op->task),
                                    .on_progress = show_filtered,
                                    .user = op->task};
    atl_task_log(op->task, "%s the file with %s", packs ? "compressing" : "unpacking", program);
    enum atl_code code = open_slot(op, &result, &unpack.free_bytes, &cause);
    unpack.to = result.fd;
    if (code == ATL_OK)
        code = storage_source_unpack(&unpack, &cause);
    op->target.driver->discard(op->target.storage, &op->slot);
    op->slot = result;
    return code == ATL_OK ? ATL_OK : atl_fail(err, code, NULL, "cannot unpack the download: %s", cause.text);
}

/* Servers answer with a page for logins and errors, often with the status 200. */
static enum atl_code check_content(struct download_op *op, struct atl_error *err)
{
    uint8_t head[STORAGE_SECTOR] = {0};
    const ssize_t size = pread(op->slot.fd, head, sizeof head, 0);
    if (size < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the new file: %s", strerror(errno));
    if (size == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the server sent an empty file");
    const char *format = storage_probe_head(head);
    if (format != NULL && strcmp(format, "HTML") == 0 && op->job->fetch->checksum == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the server sent a web page instead of the file; use the direct link");
    if (format != NULL && op->volume.content == STORAGE_ISO && strcasestr(op->volume.file, ".iso") != NULL)
        atl_task_warn(
            op->task,
            "the file is in the format %s, so no guest can use it as a CD; 'compression' unpacks a download",
            format);
    return storage_check_received(op->slot.fd, &op->volume, err);
}

static enum atl_code download_volume(struct download_op *op, struct atl_error *err)
{
    enum atl_code code = fetch_file(op, err);
    if (code == ATL_OK && op->job->unpacker != NULL)
        code = filter_file(op, op->job->unpacker, false, err);
    if (code == ATL_OK && op->job->repacks)
        code = filter_file(op, "zstd", true, err);
    if (code == ATL_OK)
        code = check_content(op, err);
    if (code == ATL_OK && op->job->is_trusted)
        storage_source_trust(op->slot.fd);
    if (code == ATL_OK && op->job->origin != NULL)
        storage_source_set_origin(op->slot.fd, op->job->origin);
    op->slot.volume = op->volume;
    if (code == ATL_OK)
        code = op->target.driver->commit(op->target.storage, &op->slot, err);
    if (code == ATL_OK)
        atl_task_log(op->task, "saved as %s", op->job->volid);
    op->target.driver->discard(op->target.storage, &op->slot);
    return code;
}

static enum atl_code run_download(struct download_op *op, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    bool is_needed = false;
    if (op->job == NULL || op->job->storage_cfg == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot decode the task specification");
    ATL_TRY(storage_volume_parse(op->job->volid, "filename", &op->volume, err));
    ATL_TRY(storage_task_target(op->task, op->job->storage_cfg, op->volume.storage, &op->arena, &op->target,
                                err));
    ATL_TRY(op->target.driver->activate(op->target.storage, err));
    ATL_TRY(lock_volume(op, &lock, err));
    ATL_TRY(check_existing(op, &is_needed, err));
    return is_needed ? download_volume(op, err) : ATL_OK;
}

enum atl_code storage_download_task(struct atl_task *task, struct atl_error *err)
{
    storage_process_set_folders(atl_task_run_dir(task), atl_task_state_dir(task));
    struct download_op op = {.task = task, .slot = {.fd = -1}};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__image__v1__download_job, &op.job, err));
    enum atl_code code = run_download(&op, err);
    atl_arena_done(&op.arena);
    return code;
}

/* One source that fails does not keep the others from being read. */
enum atl_code storage_update_task(struct atl_task *task, struct atl_error *err)
{
    storage_process_set_folders(atl_task_run_dir(task), atl_task_state_dir(task));
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Image__V1__UpdateJob *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__image__v1__update_job, &job, err));
    struct atl_error cause = {0};
    size_t failed = 0;
    for (size_t i = 0; i < job->n_source; i++) {
        auto fetch = pb_image_fetch();
        Atoll__Image__V1__Index *index = NULL;
        fetch.url = job->source[i]->url;
        fetch.policy = job->policy;
        const struct storage_fetcher fetcher = {.job = &fetch, .task = task};
        if (storage_index_update(fetcher, atl_task_state_dir(task), job->source[i]->id, &arena, &index,
                                 &cause) == ATL_OK) {
            atl_task_log(task, "%s: %zu templates", job->source[i]->id, index->n_entry);
            continue;
        }
        if (++failed == job->n_source || cause.code == ATL_E_CANCELLED)
            return atl_fail_at(err, cause.code, NULL, job->source[i]->id, cause.text, cause.coding);
        atl_task_warn_undone(task, "%s: %s", job->source[i]->id, cause.text);
    }
    return ATL_OK;
}
