/* Compares the files with the chunks of the payload stream, and writes the differences; see in_place.h. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ct/lxc-files/in_place.h"
#include "io/fs.h"
#include "pure/base/array.h"

#define CAPABILITY "security.capability"

constexpr int PATCH_BLOCK = 4096;
constexpr int CAPABILITY_BYTES_MAX = 64;

/* The offsets in this file are those of the payload stream. */
struct compute_ct_unchecked_file {
    const char *path;
    ino_t inode;
    uint64_t start, end; /* of the content, which follows its header */
};

struct chunk {
    uint64_t start, end;
    bool is_last;
    size_t first_file; /* the first one that ends behind `start` */
    uint8_t *present, *wanted;
};

/* The part of a range that lies in a chunk. */
struct overlap {
    size_t in_chunk;
    uint64_t in_range;
    size_t size;
};

static struct overlap overlap_of(const struct chunk *chunk, uint64_t start, uint64_t end)
{
    const uint64_t from = start > chunk->start ? start : chunk->start;
    const uint64_t to = end < chunk->end ? end : chunk->end;
    return from < to ? (struct overlap){from - chunk->start, from - start, to - from} : (struct overlap){0};
}

static uint64_t end_before(const struct compute_ct_unchecked *list, size_t index)
{
    return index > 0 ? list->files[index - 1].end : ATL_PXAR_HEADER_SIZE;
}

bool compute_ct_unchecked_add(struct compute_ct_unchecked *list, const struct atl_pxar_entry *entry, int fd)
{
    const uint64_t start = entry->payload_offset + ATL_PXAR_HEADER_SIZE;
    struct stat info;
    errno = EINVAL;
    if (entry->payload_offset < end_before(list, list->count) ||
        list->count == ATL_FILE_STREAM_COMPARED_MAX || fstat(fd, &info) != 0)
        return false;
    const struct compute_ct_unchecked_file file = {atl_arena_strdup(&list->arena, entry->path), info.st_ino,
                                                   start, start + entry->size};
    ATL_APPEND(&list->arena, list->files, list->count, &list->capacity, file);
    return true;
}

/* A later entry of the archive may have replaced the file. Returns -1 with errno. */
static int open_unchecked(const struct compute_ct_unchecked_file *file, int mode, struct stat *ret_info)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/%s", file->path);
    ATL_CLOSE_AT_EXIT int fd = open(path, mode | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
    if (fd < 0 || fstat(fd, ret_info) != 0)
        return -1;
    errno = ESTALE;
    return S_ISREG(ret_info->st_mode) && ret_info->st_ino == file->inode ? ATL_STEAL_FD(fd) : -1;
}

/* --- the chunk that the present files give --- */

static void put_header(const struct chunk *chunk, uint64_t offset, enum atl_pxar_payload kind, uint64_t size)
{
    uint8_t header[ATL_PXAR_HEADER_SIZE];
    const struct overlap part = overlap_of(chunk, offset, offset + sizeof header);
    atl_pxar_payload_header(kind, size, header);
    memcpy(chunk->present + part.in_chunk, header + part.in_range, part.size);
}

/*
 * Fills a gap between two listed files with the headers of empty files, which the list omits. If that guess
 * is wrong, the chunk differs and is fetched.
 */
static void put_gap(const struct chunk *chunk, uint64_t start, uint64_t end)
{
    const uint64_t skipped = chunk->start > start ? chunk->start - start : 0;
    for (uint64_t at = start + skipped - skipped % ATL_PXAR_HEADER_SIZE; at < end && at < chunk->end;
         at += ATL_PXAR_HEADER_SIZE)
        put_header(chunk, at, ATL_PXAR_PAYLOAD_FILE, 0);
}

static bool has_file_at(const struct compute_ct_unchecked *list, const struct chunk *chunk, size_t index)
{
    return index < list->count && list->files[index].start - ATL_PXAR_HEADER_SIZE < chunk->end;
}

static enum atl_code build_chunk(const struct compute_ct_unchecked *list, const struct chunk *chunk,
                                 struct atl_error *err)
{
    size_t i = chunk->first_file;
    put_header(chunk, 0, ATL_PXAR_PAYLOAD_START, 0);
    for (; has_file_at(list, chunk, i); i++) {
        const struct compute_ct_unchecked_file *file = &list->files[i];
        const struct overlap part = overlap_of(chunk, file->start, file->end);
        struct stat info;
        put_gap(chunk, end_before(list, i), file->start - ATL_PXAR_HEADER_SIZE);
        put_header(chunk, file->start - ATL_PXAR_HEADER_SIZE, ATL_PXAR_PAYLOAD_FILE, file->end - file->start);
        ATL_CLOSE_AT_EXIT int fd = open_unchecked(file, O_RDONLY, &info);
        if (fd < 0 || lseek(fd, (off_t)part.in_range, SEEK_SET) < 0 ||
            atl_read_all(fd, chunk->present + part.in_chunk, part.size) != (ssize_t)part.size)
            return atl_walk_fail(file->path, err);
    }
    put_gap(chunk, end_before(list, i), chunk->end);
    if (chunk->is_last)
        put_header(chunk, chunk->end - ATL_PXAR_HEADER_SIZE, ATL_PXAR_PAYLOAD_END, 0);
    return ATL_OK;
}

/* --- the differences --- */

enum patch { PATCH_NOTHING, PATCH_DATA, PATCH_HOLE };

static size_t patch_length(const struct overlap *part, size_t at)
{
    const size_t size = PATCH_BLOCK - (part->in_range + at) % PATCH_BLOCK;
    return size < part->size - at ? size : part->size - at;
}

static enum patch patch_of(const struct chunk *chunk, const struct overlap *part, size_t at)
{
    const uint8_t *wanted = chunk->wanted + part->in_chunk + at;
    const size_t size = patch_length(part, at);
    if (memcmp(wanted, chunk->present + part->in_chunk + at, size) == 0)
        return PATCH_NOTHING;
    return wanted[0] == 0 && memcmp(wanted, wanted + 1, size - 1) == 0 ? PATCH_HOLE : PATCH_DATA;
}

static bool write_patches(int fd, const struct chunk *chunk, const struct overlap *part)
{
    for (size_t start = 0, end = 0; start < part->size; start = end) {
        const enum patch patch = patch_of(chunk, part, start);
        const uint64_t offset = part->in_range + start;
        while (end < part->size && patch_of(chunk, part, end) == patch)
            end += patch_length(part, end);
        if (patch == PATCH_HOLE && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset,
                                             (off_t)(end - start)) == 0)
            continue;
        if (patch != PATCH_NOTHING &&
            !atl_fs_write_at(fd, offset, chunk->wanted + part->in_chunk + start, end - start))
            return false;
    }
    return true;
}

/* A write changes the time, and clears set-id bits and capabilities. Returns false with errno. */
static bool patch_file(const struct compute_ct_unchecked_file *file, const struct chunk *chunk,
                       const struct overlap *part)
{
    uint8_t capability[CAPABILITY_BYTES_MAX];
    struct stat info;
    ATL_CLOSE_AT_EXIT int fd = open_unchecked(file, O_WRONLY, &info);
    if (fd < 0)
        return false;
    const ssize_t size = fgetxattr(fd, CAPABILITY, capability, sizeof capability);
    if (size < 0 && errno != ENODATA && errno != EOPNOTSUPP)
        return false;
    return write_patches(fd, chunk, part) &&
           (size < 0 || fsetxattr(fd, CAPABILITY, capability, (size_t)size, 0) == 0) &&
           fchmod(fd, info.st_mode & 07777) == 0 &&
           futimens(fd, (const struct timespec[]){info.st_atim, info.st_mtim}) == 0 &&
           close(ATL_STEAL_FD(fd)) == 0;
}

static bool is_equal_in(const struct chunk *chunk, struct overlap part)
{
    return memcmp(chunk->present + part.in_chunk, chunk->wanted + part.in_chunk, part.size) == 0;
}

static enum atl_code fail_payload(struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "the archive is damaged: the content of a file is missing");
}

static enum atl_code apply_chunk(const struct compute_ct_unchecked *list, const struct chunk *chunk,
                                 struct atl_error *err)
{
    for (size_t i = chunk->first_file; has_file_at(list, chunk, i); i++) {
        const struct compute_ct_unchecked_file *file = &list->files[i];
        const struct overlap part = overlap_of(chunk, file->start, file->end);
        if (!is_equal_in(chunk, overlap_of(chunk, file->start - ATL_PXAR_HEADER_SIZE, file->start)))
            return fail_payload(err);
        if (!is_equal_in(chunk, part) && !patch_file(file, chunk, &part))
            return atl_fail(err, ATL_E_IO, NULL, "cannot write '/%.200s': %s", file->path, strerror(errno));
    }
    return ATL_OK;
}

/* --- the mover --- */

/* Sends bytes, and reads the answer. Either size may be 0. */
static enum atl_code ask_mover(const void *bytes, size_t size, void *answer, size_t answer_size,
                               struct atl_error *err)
{
    if (atl_write_all(COMPUTE_CT_STREAM_FD, bytes, size) &&
        atl_read_all(COMPUTE_CT_STREAM_FD, answer, answer_size) == (ssize_t)answer_size)
        return ATL_OK;
    return atl_fail_for(err, ATL_REASON_STREAM_ENDED, NULL, ATL_FILE_STREAM_ENDED);
}

static enum atl_code correct_next(const struct compute_ct_unchecked *list, struct chunk *chunk,
                                  struct compute_ct_meter *meter, struct atl_error *err)
{
    struct atl_file_chunk next = {0};
    uint8_t differs = 0;
    ATL_TRY(ask_mover("g", chunk->end == 0 ? 1 : 0, &next, sizeof next, err));
    chunk->start = chunk->end;
    chunk->end += next.size;
    chunk->is_last = next.is_last != 0;
    if (next.size == 0 || next.size > ATL_FILE_STREAM_CHUNK_MAX ||
        (chunk->is_last && chunk->end < end_before(list, list->count) + ATL_PXAR_HEADER_SIZE))
        return fail_payload(err);
    while (chunk->first_file < list->count && list->files[chunk->first_file].end <= chunk->start)
        chunk->first_file++;
    ATL_TRY(build_chunk(list, chunk, err));
    ATL_TRY(ask_mover(chunk->present, next.size, &differs, 1, err));
    if (differs) {
        ATL_TRY(ask_mover("", 0, chunk->wanted, next.size, err));
        ATL_TRY(apply_chunk(list, chunk, err));
    }
    meter->done_bytes += differs ? 0 : next.size;
    compute_ct_meter_add(meter, differs ? next.size : 0);
    return ATL_OK;
}

enum atl_code compute_ct_unchecked_correct(const struct compute_ct_unchecked *list,
                                           struct compute_ct_meter *meter, struct atl_error *err)
{
    ATL_FREE_AT_EXIT uint8_t *present = atl_alloc0(ATL_FILE_STREAM_CHUNK_MAX);
    ATL_FREE_AT_EXIT uint8_t *wanted = atl_alloc0(ATL_FILE_STREAM_CHUNK_MAX);
    struct chunk chunk = {.present = present, .wanted = wanted};
    while (!chunk.is_last)
        ATL_TRY(correct_next(list, &chunk, meter, err));
    return ATL_OK;
}
