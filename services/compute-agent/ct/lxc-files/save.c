/*
 * Reads the files of a container for a backup.
 *
 * Files that stand still go directly to the stream. For a running container, a first pass copies the files
 * that the previous backup lacks to scratch space. The worker then freezes the container, and a second pass
 * lists all entries and copies what has changed. The stream is written after the container runs again, so a
 * slow target never delays it.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "ct/lxc-files/files.h"
#include "io/fs.h"

constexpr int SCRATCH_BLOCK = 4096;

struct staged {
    struct atl_pxar_entry entry;
    uint64_t start; /* of a file's content in the scratch space */
};

struct save_op {
    struct compute_ct_output *output;
    struct atl_key_table previous; /* stamp -> offset in the previous payload stream */
    struct atl_key_table drafts;   /* stamp -> start in the scratch space */
    struct compute_ct_meter meter; /* of the copies to the scratch space */
    uint64_t scratch_end;
    struct atl_arena arena;
    struct staged *staged;
    size_t staged_count;
    size_t staged_capacity;
    uint64_t read_files;
    uint64_t reused_files;
};

static enum atl_code receive_stamps(struct atl_key_table *stamps, struct atl_error *err)
{
    static const uint8_t end[ATL_KEY_RECORD_SIZE];
    ATL_FREE_AT_EXIT struct atl_file_stream *stream = atl_file_stream_new(COMPUTE_CT_STREAM_FD);
    const struct atl_pxar_source source = atl_file_stream_source(stream);
    uint8_t record[ATL_KEY_RECORD_SIZE];
    for (uint64_t offset = 0;; offset += sizeof record) {
        ATL_TRY(source.read(source.user, offset, record, sizeof record, err));
        if (memcmp(record, end, sizeof end) == 0)
            return ATL_OK;
        atl_key_table_put_record(stamps, record);
    }
}

/* Makes an unchanged file a reference. Returns true if the entry has content to read. */
static bool needs_content(struct save_op *op, struct atl_pxar_entry *entry)
{
    if (entry->kind != ATL_PXAR_FILE)
        return false;
    entry->is_reference = atl_key_table_get(&op->previous, entry->stamp, &entry->payload_offset);
    *(entry->is_reference ? &op->reused_files : &op->read_files) += 1;
    return !entry->is_reference && entry->size > 0;
}

static enum atl_code save_entry(const struct atl_pxar_entry *found, const char *name, void *user,
                                struct atl_error *err)
{
    struct save_op *op = user;
    struct atl_pxar_entry entry = *found;
    if (!needs_content(op, &entry))
        return compute_ct_output_add(op->output, &entry, &(struct atl_file_content){.fd = -1}, err);
    ATL_CLOSE_AT_EXIT int fd = open(name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return atl_walk_fail(entry.path, err);
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return compute_ct_output_add(op->output, &entry, &(struct atl_file_content){.fd = fd, .size = entry.size},
                                 err);
}

/* --- a running container --- */

/* Copies a file to the end of the scratch space, with its holes. Errors: ATL_E_IO reading; ATL_E_LIMIT
 * writing. */
static enum atl_code copy_to_scratch(struct save_op *op, const struct atl_pxar_entry *entry, int fd,
                                     uint64_t *ret_start, struct atl_error *err)
{
    const struct atl_file_content content = {.fd = fd, .size = entry->size};
    const uint64_t start = op->scratch_end;
    uint8_t *buffer = op->output->writer.buffer;
    op->scratch_end += (entry->size + SCRATCH_BLOCK - 1) / SCRATCH_BLOCK * SCRATCH_BLOCK;
    for (struct atl_tar_extent rest = atl_file_find_extent(&content, 0); rest.size > 0;) {
        errno = ENODATA;
        const ssize_t got =
            pread(fd, buffer, rest.size < ATL_FILE_WRITER_BYTES ? rest.size : ATL_FILE_WRITER_BYTES,
                  (off_t)rest.offset);
        if (got <= 0)
            return atl_walk_fail(entry->path, err);
        if (lseek(COMPUTE_CT_SCRATCH_FD, (off_t)(start + rest.offset), SEEK_SET) < 0 ||
            !atl_write_all(COMPUTE_CT_SCRATCH_FD, buffer, (size_t)got))
            return atl_fail(err, ATL_E_LIMIT, NULL,
                            "cannot copy '/%.200s' to scratch space: %s; choose another tmpdir", entry->path,
                            strerror(errno));
        compute_ct_meter_add(&op->meter, (size_t)got);
        rest.offset += (uint64_t)got;
        rest.size -= (uint64_t)got;
        if (rest.size == 0)
            rest = atl_file_find_extent(&content, rest.offset);
    }
    *ret_start = start;
    return ATL_OK;
}

/*
 * A file that changes after its stamp was taken gets another stamp. So does a file that is renamed away and
 * back. The second pass does not use such a copy.
 */
static enum atl_code draft_file(const struct atl_pxar_entry *entry, const char *name, void *user,
                                struct atl_error *err)
{
    struct save_op *op = user;
    uint64_t start = 0;
    compute_ct_meter_add(&op->meter, 0);
    if (entry->size == 0 || !atl_key_is_set(entry->stamp) ||
        atl_key_table_get(&op->previous, entry->stamp, NULL))
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int fd = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    enum atl_code code = fd >= 0 ? copy_to_scratch(op, entry, fd, &start, err) : ATL_E_IO;
    if (code == ATL_OK)
        atl_key_table_put(&op->drafts, entry->stamp, start);
    return code == ATL_E_IO ? ATL_OK : code;
}

static enum atl_code stage_entry(const struct atl_pxar_entry *entry, const char *name, void *user,
                                 struct atl_error *err)
{
    struct save_op *op = user;
    compute_ct_meter_add(&op->meter, 0);
    op->staged =
        atl_arena_grow(&op->arena, op->staged, op->staged_count, &op->staged_capacity, sizeof *op->staged);
    struct staged *staged = &op->staged[op->staged_count++];
    staged->entry = atl_pxar_entry_copy(entry, &op->arena);
    if (!needs_content(op, &staged->entry) || atl_key_table_get(&op->drafts, entry->stamp, &staged->start))
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int fd = open(name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 ? copy_to_scratch(op, entry, fd, &staged->start, err) : atl_walk_fail(entry->path, err);
}

/* A write through a memory mapping changes the ctime only if the page was clean. */
static enum atl_code sync_volumes(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    for (size_t i = 0; i < spec->n_volume; i++) {
        ATL_CLOSE_AT_EXIT int fd = open(spec->volume[i]->mount->slot, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0 || syncfs(fd) != 0)
            return atl_walk_fail(spec->volume[i]->path, err);
    }
    return ATL_OK;
}

static enum atl_code save_running(struct save_op *op, const Atoll__Lxc__V1__FilesSpec *spec,
                                  struct atl_error *err)
{
    op->meter = (struct compute_ct_meter){.label = "copying", .limit_kib_s = spec->limit_kib_s};
    ATL_TRY(sync_volumes(spec, err));
    ATL_TRY(compute_ct_walk_files(
        &(struct compute_ct_walk){.spec = spec, .is_draft = true, .visit = draft_file, .user = op}, err));
    op->meter.limit_kib_s = 0;
    compute_ct_control_send("freeze");
    compute_ct_control_wait();
    ATL_TRY(compute_ct_walk_files(&(struct compute_ct_walk){.spec = spec, .visit = stage_entry, .user = op},
                                  err));
    compute_ct_control_send("thaw");
    compute_ct_control_wait();
    if (ftruncate(COMPUTE_CT_SCRATCH_FD, (off_t)op->scratch_end) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot write to scratch space: %s", strerror(errno));
    for (size_t i = 0; i < op->staged_count; i++) {
        const struct atl_pxar_entry *entry = &op->staged[i].entry;
        const struct atl_file_content content = {COMPUTE_CT_SCRATCH_FD, op->staged[i].start,
                                                 entry->is_reference ? 0 : entry->size};
        ATL_TRY(compute_ct_output_add(op->output, entry, &content, err));
    }
    /* If the storage has rejected a cached page, a read may have returned other data. */
    if (fdatasync(COMPUTE_CT_SCRATCH_FD) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot write to scratch space: %s", strerror(errno));
    return ATL_OK;
}

enum atl_code compute_ct_files_save(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    COMPUTE_CT_OUTPUT_AT_EXIT struct compute_ct_output output = {0};
    struct save_op op = {.output = &output};
    enum atl_code code = compute_ct_output_init(&output, spec, err);
    if (code == ATL_OK && spec->pxar)
        code = receive_stamps(&op.previous, err);
    if (code == ATL_OK)
        code = spec->has_monitor
                   ? save_running(&op, spec, err)
                   : compute_ct_walk_files(
                         &(struct compute_ct_walk){.spec = spec, .visit = save_entry, .user = &op}, err);
    if (code == ATL_OK) {
        compute_ct_control_send("log read %" PRIu64 " files with %" PRIu64 " bytes; reused %" PRIu64
                                " unchanged files",
                                op.read_files, output.meter.moved_bytes, op.reused_files);
        compute_ct_control_send("count %" PRIu64, output.meter.moved_bytes);
    }
    atl_key_table_done(&op.previous);
    atl_key_table_done(&op.drafts);
    atl_arena_done(&op.arena);
    return code == ATL_OK ? atl_file_writer_finish(&output.writer, err) : code;
}
