/* Hands the figures of all objects to atoll-rrd, once in each step. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/metrics/history.h"
#include "io/log.h"
#include "metrics/metrics.h"
#include "pure/base/map.h"
#include "pure/codec/guest_identity.h"
#include "view/view.h"

static const atl_ns write_timeout = 10 * ATL_MINUTE;

struct config_recorder {
    struct config_metrics *metrics;
    int64_t recorded_s; /* end of the last recorded step; 0: none yet */
    atl_ns started;
    struct atl_process *writer;
    uint32_t *deleted; /* guests deleted while the writer runs, which may create their files again */
    size_t deleted_count;
    uint64_t settled_number; /* of the tree, when the histories of deleted guests were last looked at */
    bool failing;
};

static const char *guest_file_path(const struct config_recorder *recorder, uint32_t vmid,
                                   struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf name = {0};
    config_history_name(&name, CONFIG_KIND_GUEST, NULL, NULL, vmid);
    return atl_arena_format(arena, "%s/%s.rrd", recorder->metrics->folder, name.data);
}

/* The histories of deleted guests lie in this folder, each under the identity of its guest. */
static const char *deleted_folder_path(const struct config_recorder *recorder, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/deleted", recorder->metrics->folder);
}

static void remove_file(const struct config_recorder *recorder, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    (void)unlink(guest_file_path(recorder, vmid, &arena)); /* a guest that never ran has no file */
}

/* Returns each history to a guest that has come back, and removes it once the bin no longer has the guest. */
static void settle_deleted(struct config_recorder *recorder, const struct config_status *status)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct config_tree *tree = config_store_tree(recorder->metrics->config->store);
    const char *path = deleted_folder_path(recorder, &arena);
    DIR *folder = tree->number != recorder->settled_number ? opendir(path) : NULL;
    if (folder == NULL)
        return;
    recorder->settled_number = tree->number;
    const struct atl_list binned = config_history_binned_guests(tree, &arena);
    struct atl_map present = {0};
    size_t count = 0;
    struct config_guest_row *const *guests = config_status_guests(status, &count);
    for (size_t i = 0; i < count; i++)
        if (guests[i]->row.identity != NULL)
            atl_map_put(&present, guests[i]->row.identity, guests[i], &arena);

    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        const struct config_guest_row *guest = atl_map_get(&present, entry->d_name);
        const char *file = atl_arena_format(&arena, "%s/%s", path, entry->d_name);
        if (guest != NULL)
            (void)rename(file, guest_file_path(recorder, guest->row.vmid, &arena));
        else if (atl_guest_identity_is_valid(entry->d_name) && !atl_list_has(&binned, entry->d_name))
            (void)unlink(file);
    }
    (void)closedir(folder);
    (void)rmdir(path); /* only if it is empty */
}

void config_recorder_forget_guest(struct config_recorder *recorder, uint32_t vmid, const char *identity)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = deleted_folder_path(recorder, &arena);
    (void)mkdir(folder, 0700); /* after a failure, the history is lost */
    if (identity == NULL || rename(guest_file_path(recorder, vmid, &arena),
                                   atl_arena_format(&arena, "%s/%s", folder, identity)) != 0)
        remove_file(recorder, vmid);
    if (recorder->writer == NULL)
        return;
    recorder->deleted = atl_realloc(recorder->deleted, (recorder->deleted_count + 1) * sizeof vmid);
    recorder->deleted[recorder->deleted_count++] = vmid;
}

/* Logs only changes. error NULL: success. */
static void report(struct config_recorder *recorder, const struct atl_error *error)
{
    if (error != NULL && !recorder->failing)
        atl_log(ATL_WARNING, "history-not-written", "cannot write the history: %s", error->text);
    else if (error == NULL && recorder->failing)
        atl_log(ATL_NOTICE, "history-written", "the history is written again");
    recorder->failing = error != NULL;
}

static void on_written(const struct atl_process_end *end, void *user)
{
    struct config_recorder *recorder = user;
    struct atl_error error;
    recorder->writer = NULL;
    while (recorder->deleted_count > 0)
        remove_file(recorder, recorder->deleted[--recorder->deleted_count]);
    report(recorder, config_metrics_helper_failed(end, &error) ? &error : NULL);
}

static void start_writer(struct config_recorder *recorder, const struct atl_buf *batch, int64_t time_s)
{
    const struct config_metrics *metrics = recorder->metrics;
    ATL_FREE_AT_EXIT char *step = atl_format("%" PRId64, metrics->step_s);
    ATL_FREE_AT_EXIT char *time = atl_format("%" PRId64, time_s);
    const char *argv[] = {metrics->rrd_program, "write", metrics->folder, step, time, NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .input = batch->data,
                                                .input_size = batch->length,
                                                .capture = 4096,
                                                .timeout = write_timeout};
    struct atl_error error;
    if (atl_process_start(metrics->config->loop, &options, on_written, recorder, &recorder->writer, &error) !=
        ATL_OK)
        report(recorder, &error);
}

void config_recorder_tick(struct config_recorder *recorder, int64_t now_s)
{
    struct config_metrics *metrics = recorder->metrics;
    struct config_samples samples = {.status = config_view_status(metrics->config->view)};
    int64_t time_s = now_s - now_s % metrics->step_s;
    if (recorder->writer == NULL) /* a writer removes the file of a guest that its batch lacks */
        settle_deleted(recorder, samples.status);
    config_samples_accumulate(samples.status);
    bool has_full_step =
        atl_loop_now(metrics->config->loop) - recorder->started >= metrics->step_s * ATL_SECOND;
    if (time_s == recorder->recorded_s || !has_full_step || recorder->writer != NULL)
        return; /* while the disk is slow, steps are left out */
    recorder->recorded_s = time_s;
    ATL_BUF_AT_EXIT struct atl_buf batch = {0};
    struct config_sample sample;
    while (config_samples_next(&samples, &sample)) {
        config_sample_take_average(&sample);
        config_history_write_line(&sample, &batch);
        config_recent_add(&metrics->recent, &sample, now_s);
    }
    atl_buf_text(&batch, "end\n");
    start_writer(recorder, &batch, time_s);
}

struct config_recorder *config_recorder_new(struct config_metrics *metrics)
{
    struct config_recorder *recorder = atl_new0(struct config_recorder);
    recorder->metrics = metrics;
    recorder->started = atl_clock_monotonic();
    return recorder;
}

void config_recorder_free(struct config_recorder **pointer)
{
    struct config_recorder *recorder = ATL_STEAL(*pointer);
    atl_process_free(recorder->writer);
    free(recorder->deleted);
    free(recorder);
}
