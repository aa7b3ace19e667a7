/* Calls the client library for tests and benchmarks. usage: pbs_probe COMMAND NAME=VALUE... */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "backup/reader.h"
#include "backup/transfer.h"
#include "backup/writer.h"
#include "io/fs.h"

static char **arguments;
static struct atl_error error;
static struct atl_pbs_client *client;
static struct atl_pbs_snapshot snapshot;
static const struct atl_pbs_key *key;
static int fd;
static int output_fd = -1; /* receives the blobs of the raw pass */
static atomic_size_t output_bytes;

static const char *get_text(const char *name, const char *fallback)
{
    size_t length = strlen(name);
    for (char **argument = arguments; *argument; argument++)
        if (strncmp(*argument, name, length) == 0 && (*argument)[length] == '=')
            return *argument + length + 1;
    return fallback;
}

static uint64_t get_number(const char *name)
{
    return strtoull(get_text(name, "0"), NULL, 10);
}

static void check(enum atl_code code)
{
    if (code == ATL_OK)
        return;
    fprintf(stderr, "%s: %s\n", atl_code_to_text(code), error.text);
    _exit(1);
}

static void print_progress(const struct atl_pbs_progress *progress, bool incremental)
{
    printf("{\"done\":%" PRIu64 ",\"zero\":%" PRIu64 ",\"reused\":%" PRIu64 ",\"incremental\":%d}\n",
           progress->done_bytes, progress->zero_bytes, progress->reused_bytes, incremental);
}

static bool on_progress(void *, const struct atl_pbs_progress *progress)
{
    return !get_number("cancel") || progress->done_bytes < get_number("cancel");
}

static enum atl_code read_chunk(void *, uint64_t offset, void *data, size_t size, bool *,
                                struct atl_error *err)
{
    return pread(fd, data, size, (off_t)offset) == (ssize_t)size ? ATL_OK
                                                                 : atl_fail(err, ATL_E_IO, NULL, "read");
}

static enum atl_code write_chunk(void *, uint64_t offset, const void *data, size_t size,
                                 struct atl_error *err)
{
    if (get_number("trace"))
        fprintf(stderr, "%" PRIu64 "\n", offset);
    bool ok = get_number("in_order") ? data && atl_write_all(fd, data, size)
                                     : !data || pwrite(fd, data, size, (off_t)offset) == (ssize_t)size;
    return ok ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "write");
}

/* `dirty` has a digit for each chunk. */
static void add_image(struct atl_pbs_backup *backup, struct atl_pbs_written *written)
{
    const char *digits = get_text("dirty", "");
    ATL_FREE_AT_EXIT bool *dirty = atl_alloc0(strlen(digits) + 1);
    for (size_t i = 0; digits[i]; i++)
        dirty[i] = digits[i] == '1';
    struct atl_pbs_image image = {.name = get_text("name", ""), .read = read_chunk, .progress = on_progress};
    image.size = (uint64_t)lseek(fd, 0, SEEK_END);
    image.dirty = *digits ? dirty : NULL;
    image.dirty_since = (int64_t)get_number("since");
    check(atl_pbs_backup_add_image(backup, &image, written, &error));
}

/* With `splice`, the previous stream follows the file. */
static void add_stream(struct atl_pbs_backup *backup, struct atl_pbs_written *written)
{
    struct atl_pbs_stream *stream = NULL;
    struct atl_pbs_stream_options options = {.name = get_text("name", ""),
                                             .average_chunk_bytes = get_number("average")};
    check(atl_pbs_stream_open(backup, &options, &stream, &error));
    char bytes[50000];
    for (ssize_t size; (size = read(fd, bytes, sizeof bytes)) > 0;)
        check(atl_pbs_stream_write(stream, bytes, (size_t)size, &error));
    if (get_number("splice")) {
        const struct atl_pbs_index *previous = NULL;
        check(atl_pbs_backup_previous_index(backup, options.name, &previous, &error));
        check(atl_pbs_stream_splice(stream, previous, 0, previous->count, &error));
    }
    check(atl_pbs_stream_finish(stream, written, &error));
    atl_pbs_stream_free(stream);
}

static void run_backup(void)
{
    struct atl_pbs_backup *backup = NULL;
    struct atl_pbs_written written = {0};
    struct atl_pbs_backup_options options = {
        .key = key, .master_pubkey = get_text("master", NULL), .limit_bytes_per_second = get_number("limit")};
    fd = open(get_text("file", ""), O_RDONLY | O_CLOEXEC);
    check(atl_pbs_backup_begin(client, &snapshot, &options, &backup, &error));
    check(atl_pbs_backup_add_blob(backup, "guest.conf.blob", "memory: 64\n", 11, &error));
    (strstr(get_text("name", ""), ".fidx") ? add_image : add_stream)(backup, &written);
    check(atl_pbs_backup_finish(backup, &error));
    atl_pbs_backup_free(backup);
    print_progress(&written.progress, written.incremental);
}

static void copy_view(struct atl_pbs_reader *reader)
{
    struct atl_pbs_view *view = NULL;
    struct atl_pbs_view_options options = {.cache_chunks = 2, .read_ahead = 2};
    check(atl_pbs_view_open(reader, get_text("name", ""), &options, &view, &error));
    char bytes[77777];
    for (uint64_t at = 0, end = atl_pbs_view_index(view)->size; at < end; at += sizeof bytes) {
        size_t size = end - at < sizeof bytes ? end - at : sizeof bytes;
        check(atl_pbs_view_read(view, at, bytes, size, &error));
        check(write_chunk(NULL, at, bytes, size, &error));
    }
    atl_assert(atl_pbs_view_read(view, atl_pbs_view_index(view)->size, bytes, 1, NULL) == ATL_E_RANGE);
    atl_pbs_view_free(view);
}

static void run_restore(void)
{
    struct atl_pbs_reader *reader = NULL;
    struct atl_pbs_progress progress = {0};
    struct atl_pbs_restore restore = {.name = get_text("name", ""), .write = write_chunk};
    restore.in_order = get_number("in_order");
    restore.threads = get_number("trace") ? 1 : 0;
    fd = open(get_text("file", ""), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    check(atl_pbs_reader_open(client, &snapshot, key, &reader, &error));
    if (get_number("view")) {
        copy_view(reader);
    } else {
        check(atl_pbs_reader_restore(reader, &restore, &progress, &error));
        atl_assert(ftruncate(fd, (off_t)progress.total_bytes) == 0 && fsync(fd) == 0);
    }
    atl_pbs_reader_free(reader);
    print_progress(&progress, false);
}

/* The work that no backup can avoid: reading, finding zeros, hashing, compressing and encrypting. */
static void *pass_chunks(void *next)
{
    static const uint8_t iv[ATL_PBS_IV_BYTES]; /* nobody reads the blobs */
    struct atl_pbs_codec *codec = atl_pbs_codec_new(key);
    ATL_FREE_AT_EXIT char *data = atl_alloc0(ATL_PBS_CHUNK_BYTES);
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    atl_fs_align_buffer(&blob, ATL_PBS_CHUNK_BYTES + ATL_PBS_CHUNK_BYTES / 8);
    for (ssize_t size; (size = pread(fd, data, ATL_PBS_CHUNK_BYTES,
                                     atomic_fetch_add((atomic_long *)next, ATL_PBS_CHUNK_BYTES))) > 0;)
        if (!atl_pbs_is_zero(data, (size_t)size)) {
            atl_pbs_digest_of(key, data, (size_t)size);
            atl_pbs_blob_encode(codec, data, (size_t)size, true, key ? iv : NULL, &blob);
            const size_t padded = (blob.length / ATL_FS_ALIGNMENT + 1) * ATL_FS_ALIGNMENT;
            const bool ok =
                output_fd < 0 ||
                atl_fs_write_at(output_fd, atomic_fetch_add(&output_bytes, padded), blob.data, padded);
            atl_assert(ok);
        }
    atl_pbs_codec_free(codec);
    return NULL;
}

static void run_pass(void)
{
    struct atl_pbs_transfer transfer;
    atomic_long next = 0;
    fd = open(get_text("file", ""), O_RDONLY | O_CLOEXEC);
    atl_assert(fd >= 0);
    size_t threads = (size_t)sysconf(_SC_NPROCESSORS_ONLN);
    if (get_text("output", NULL)) {
        output_fd = open(get_text("output", ""), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        atl_assert(output_fd >= 0);
        atl_fs_bypass_cache(output_fd);
        threads = atl_pbs_count_default_threads();
    }
    atl_pbs_transfer_init(&transfer, NULL, NULL);
    atl_pbs_transfer_start(&transfer, threads, SIZE_MAX, pass_chunks, &next);
    check(atl_pbs_transfer_join(&transfer, &error));
    atl_assert(output_fd < 0 || fsync(output_fd) == 0);
    atl_pbs_transfer_done(&transfer);
}

/* Sets the notes and the protection, and prints the newest snapshot. */
static void run_annotate(void)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    struct atl_pbs_status status;
    struct atl_pbs_snapshot_info *list = NULL;
    size_t count = 0;
    check(atl_pbs_get_status(client, &status, &error));
    check(atl_pbs_set_notes(client, &snapshot, get_text("notes", ""), &error));
    check(atl_pbs_set_protected(client, &snapshot, get_number("protected"), &error));
    check(atl_pbs_get_notes(client, &snapshot, &notes, &error));
    check(atl_pbs_list_snapshots(client, snapshot.type, snapshot.id, &arena, &list, &count, &error));
    atl_assert(count > 0 && status.total_bytes > 0 && strcmp(notes.data, get_text("notes", "")) == 0);
    printf("{\"count\":%zu,\"time\":%" PRId64 ",\"protected\":%d,\"finished\":%d}\n", count,
           list->snapshot.time, list->is_protected, list->finished);
}

int main(int argc, char **argv)
{
    atl_assert(argc > 1);
    arguments = argv + 2;
    struct atl_pbs_repository repository = {
        .server = get_text("server", "127.0.0.1"),
        .port = (uint16_t)get_number("port"),
        .datastore = get_text("store", "test"),
        .ns = get_text("ns", NULL),
        .username = get_text("user", "test@pbs!token"),
        .password = get_text("password", "secret"),
        .fingerprint = get_text("fingerprint", NULL),
        .timeout_ms = (int)get_number("timeout_ms"),
    };
    static struct atl_pbs_key key_value;
    if (get_text("key", NULL)) {
        check(atl_pbs_key_from_text(get_text("key", ""), NULL, &key_value, &error));
        key = &key_value;
    }
    check(atl_pbs_snapshot_init(&snapshot, "vm", get_text("id", ""), (int64_t)get_number("time"), &error));
    check(atl_pbs_client_new(&repository, &client, &error));
    if (strcmp(argv[1], "backup") == 0)
        run_backup();
    else if (strcmp(argv[1], "restore") == 0)
        run_restore();
    else if (strcmp(argv[1], "pass") == 0)
        run_pass();
    else if (strcmp(argv[1], "annotate") == 0)
        run_annotate();
    else
        check(atl_pbs_delete_snapshot(client, &snapshot, &error));
    atl_pbs_client_free(client);
    return 0;
}
