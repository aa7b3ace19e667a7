/* Runs the compressor of an archive, connected by a pipe. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "image.h"
#include "io/fs.h"

constexpr int PIPE_BYTES = 1 << 20;
constexpr int ERRORS_MAX = 4096;

static void on_ended(const struct atl_process_end *end, void *user)
{
    struct backup_image_stream *stream = user;
    const char *text = end->errors != NULL ? end->errors + strspn(end->errors, "\n") : "";
    stream->has_ended = true;
    if (end->exit_status != 0)
        (void)atl_fail(&stream->error, ATL_E_IO, NULL, "%s failed: %.*s", stream->program,
                       (int)strcspn(text, "\n"), text);
}

/* Returns NULL for an archive without compression. option: for more threads, or NULL. */
static const char *choose_program(const struct backup_image_job *job, bool writes, const char **ret_option)
{
    const char *format = job->spec->place->format;
    bool is_parallel = writes && job->spec->threads > 1;
    *ret_option = NULL;
    if (strcmp(format, "vma.zst") == 0) {
        *ret_option = is_parallel ? "-T" : NULL;
        return "zstd";
    }
    if (strcmp(format, "vma.gz") != 0)
        return strcmp(format, "vma.lzo") == 0 ? "lzop" : NULL;
    if (!is_parallel || access("/usr/bin/pigz", X_OK) != 0)
        return "gzip";
    *ret_option = "-p";
    return "pigz";
}

enum atl_code backup_image_stream_open(struct backup_image_stream *stream, const struct backup_image_job *job,
                                       bool writes, struct atl_error *err)
{
    const char *option = NULL;
    char threads[24];
    int ends[2];
    *stream = (struct backup_image_stream){.fd = job->archive};
    stream->program = choose_program(job, writes, &option);
    if (stream->program == NULL)
        return ATL_OK;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a pipe: %s", strerror(errno));
    (void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES); /* only an optimization */
    ATL_CLOSE_AT_EXIT int far_end = ends[writes ? 0 : 1];
    stream->fd = ends[writes ? 1 : 0];
    stream->loop = atl_loop_new();
    (void)snprintf(threads, sizeof threads, "%s%" PRIu32, option ?: "", job->spec->threads);
    const char *const argv[] = {stream->program, writes ? "-c" : "-dc", option != NULL ? threads : NULL,
                                NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .stdin_fd = writes ? far_end : job->archive,
                                                .stdout_fd = writes ? job->archive : far_end,
                                                .capture = ERRORS_MAX};
    return atl_process_start(stream->loop, &options, on_ended, stream, &stream->process, err);
}

enum atl_code backup_image_stream_close(struct backup_image_stream *stream, struct atl_error *err)
{
    if (stream->loop == NULL)
        return ATL_OK;
    (void)close(stream->fd);
    (void)atl_loop_wait(stream->loop, &stream->has_ended, ATL_NO_TIMEOUT);
    atl_loop_free(ATL_STEAL(stream->loop));
    if (stream->error.code != ATL_OK)
        return atl_fail_as(err, stream->error.code, NULL, stream->error.text, stream->error.coding);
    return ATL_OK;
}
