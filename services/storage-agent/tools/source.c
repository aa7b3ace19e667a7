/* Probes and unpacks untrusted files; see source.h. */
#include "tools/source.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "core/plan.h"
#include "core/volume_chunk.h"
#include "files/files.h"
#include "io/loop.h"
#include "io/wait.h"
#include "tools/image.h"
#include "tools/run.h"

constexpr int HOLE_BYTES = 4096;
constexpr int MARK_SIZE = 64;
constexpr int GZIP_WARNING = 2;

static enum atl_code read_sector(int fd, uint64_t offset, uint8_t ret_sector[STORAGE_SECTOR],
                                 struct atl_error *err)
{
    memset(ret_sector, 0, STORAGE_SECTOR);
    if (pread(fd, ret_sector, STORAGE_SECTOR, (off_t)offset) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    return ATL_OK;
}

enum atl_code storage_source_probe(int fd, const char *name, enum storage_format *ret_format,
                                   uint64_t *ret_size_bytes, struct atl_error *err)
{
    const off_t length = lseek(fd, 0, SEEK_END);
    const struct storage_part whole = {.fd = fd, .length = length > 0 ? (uint64_t)length : 0};
    return storage_source_probe_part(&whole, name, ret_format, ret_size_bytes, err);
}

enum atl_code storage_source_probe_part(const struct storage_part *part, const char *name,
                                        enum storage_format *ret_format, uint64_t *ret_size_bytes,
                                        struct atl_error *err)
{
    if (part->length == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is empty");
    struct storage_ends ends = {.length = part->length};
    struct storage_image image = {0};
    enum storage_format format = STORAGE_RAW;
    ATL_TRY(read_sector(part->fd, part->offset, ends.head, err));
    if (part->length >= STORAGE_SECTOR)
        ATL_TRY(read_sector(part->fd, part->offset + ends.length - STORAGE_SECTOR, ends.tail, err));
    ATL_TRY(storage_probe(&ends, name, &format, err));
    if (storage_probe_head(ends.head) != NULL && !storage_format_is_compressed(format))
        ATL_TRY(storage_read_image_at(part->fd, part->offset, format, &image, err));
    if (format == STORAGE_VHD && memcmp(ends.tail, "conectix", 8) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the VHD image is truncated");
    if (image.has_external_files)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the image depends on another file (backing, data, extent or parent file); flatten "
                        "it with qemu-img convert first");
    *ret_format = format;
    *ret_size_bytes = image.size_bytes != 0 ? image.size_bytes : storage_size_round(ends.length);
    return ATL_OK;
}

/* --- unpacking --- */

struct sink {
    const struct storage_unpack *unpack;
    uint64_t input_bytes;
    uint64_t length;
    uint64_t written;
    atl_ns started_at;
};

static enum atl_code write_block(struct sink *sink, const uint8_t *bytes, size_t size, struct atl_error *err)
{
    sink->written += size;
    if (sink->written > sink->unpack->free_bytes)
        return atl_fail(err, ATL_E_LIMIT, NULL, "not enough space on the storage to unpack the image");
    ssize_t count = pwrite(sink->unpack->to, bytes, size, (off_t)sink->length);
    if (count != (ssize_t)size)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unpack the image: %s",
                        strerror(count < 0 ? errno : ENOSPC));
    return ATL_OK;
}

static enum atl_code write_unpacked(const uint8_t *bytes, size_t size, void *user, struct atl_error *err)
{
    static const uint8_t zeroes[HOLE_BYTES] = {0};
    struct sink *sink = user;
    for (size_t done = 0; done < size; done += HOLE_BYTES) {
        size_t part = size - done < HOLE_BYTES ? size - done : HOLE_BYTES;
        if (memcmp(bytes + done, zeroes, part) != 0)
            ATL_TRY(write_block(sink, bytes + done, part, err));
        sink->length += part;
    }
    if (sink->unpack->on_progress != NULL) /* the program shares the position of its input */
        sink->unpack->on_progress((double)lseek(sink->unpack->from, 0, SEEK_CUR) /
                                      (double)(sink->input_bytes + 1),
                                  sink->unpack->user);
    atl_ns delay = storage_volume_chunk_delay(sink->written, sink->unpack->limit_bytes_s,
                                              atl_clock_monotonic() - sink->started_at);
    (void)atl_wait_sleep(delay, sink->unpack->cancel); /* storage_run() notices a cancellation */
    return ATL_OK;
}

/* The programs verify the checksums of their formats, and keep a hostile file out of this process. */
enum atl_code storage_source_unpack(const struct storage_unpack *unpack, struct atl_error *err)
{
    struct sink sink = {.unpack = unpack,
                        .input_bytes = (uint64_t)lseek(unpack->from, 0, SEEK_END),
                        .started_at = atl_clock_monotonic()};
    bool needs_bound =
        !unpack->packs && (strcmp(unpack->program, "xz") == 0 || strcmp(unpack->program, "zstd") == 0);
    const char *const argv[] = {unpack->program, unpack->packs ? "-c" : "-dc",
                                needs_bound ? "--memory=512MiB" : NULL, NULL};
    const struct storage_filter filter = {.input = unpack->from, .consume = write_unpacked, .user = &sink};
    const struct storage_run run = {.argv = argv,
                                    .filter = &filter,
                                    .cancel = unpack->cancel,
                                    .good_status = unpack->offset > 0 ? GZIP_WARNING : 0};
    if (lseek(unpack->from, (off_t)unpack->offset, SEEK_SET) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    ATL_TRY(storage_run(&run, err));
    if (ftruncate(unpack->to, (off_t)sink.length) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unpack the image: %s", strerror(errno));
    return ATL_OK;
}

/* --- container templates --- */

struct unpacked_head {
    uint8_t bytes[STORAGE_SECTOR];
    size_t size;
};

static enum atl_code keep_head(const uint8_t *bytes, size_t size, void *user, struct atl_error *err)
{
    struct unpacked_head *head = user;
    const size_t part = size < STORAGE_SECTOR - head->size ? size : STORAGE_SECTOR - head->size;
    memcpy(head->bytes + head->size, bytes, part);
    head->size += part;
    return head->size < STORAGE_SECTOR ? ATL_OK : atl_fail(err, ATL_E_CANCELLED, NULL, "the head is read");
}

/* Returns the program that unpacks a file with this first sector, or NULL. */
static const char *find_unpacker(const uint8_t head[STORAGE_SECTOR])
{
    const char *name = storage_probe_head(head);
    enum storage_format format = STORAGE_RAW;
    const bool is_packed =
        name != NULL && storage_format_from_text(name, &format) && storage_format_is_compressed(format);
    return is_packed ? name : NULL;
}

static enum atl_code unpack_head(int fd, const char *program, struct unpacked_head *head,
                                 struct atl_error *err)
{
    const bool needs_bound = strcmp(program, "xz") == 0 || strcmp(program, "zstd") == 0;
    const char *const argv[] = {program, "-dc", needs_bound ? "--memory=2048MiB" : NULL, NULL};
    const struct storage_filter filter = {.input = fd, .consume = keep_head, .user = head};
    struct atl_error cause = {0};
    head->size = 0;
    memset(head->bytes, 0, sizeof head->bytes);
    if (lseek(fd, 0, SEEK_SET) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the template: %s", strerror(errno));
    const enum atl_code code = storage_run(
        &(const struct storage_run){.argv = argv, .filter = &filter, .timeout = ATL_MINUTE}, &cause);
    if (code == ATL_OK || head->size == STORAGE_SECTOR)
        return ATL_OK;
    return atl_fail(err, code == ATL_E_IO ? ATL_E_INVALID : code, NULL, "cannot unpack the template: %s",
                    cause.text);
}

enum atl_code storage_source_check_template(int fd, struct atl_error *err)
{
    struct unpacked_head head = {0};
    ATL_TRY(read_sector(fd, 0, head.bytes, err));
    if (storage_probe_is_tar(head.bytes))
        return ATL_OK;
    const char *program = find_unpacker(head.bytes);
    if (program != NULL)
        ATL_TRY(unpack_head(fd, program, &head, err));
    /* A container can also be created from an archive that a web server has compressed again. */
    if (storage_probe_is_tar(head.bytes) || find_unpacker(head.bytes) != NULL)
        return ATL_OK;
    const char *format = storage_probe_head(head.bytes);
    return atl_fail(
        err, ATL_E_INVALID, NULL,
        "the file is not a tar archive%s%s; a container template is a tar archive of a root file system",
        format != NULL ? " but " : "", format ?: "");
}

/* --- trust --- */

static const char trust_attribute[] = "user.atoll.published";

/* The mark holds the size and the time of the file, so it does not cover what someone writes there later. */
static void describe_state(int fd, char ret_mark[MARK_SIZE])
{
    struct stat st = {0};
    (void)fstat(fd, &st); /* zeroes match no file */
    (void)snprintf(ret_mark, MARK_SIZE, "%lld %lld.%09ld", (long long)st.st_size,
                   (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec);
}

void storage_source_trust(int fd)
{
    char mark[MARK_SIZE];
    describe_state(fd, mark);
    (void)files_set_attribute(fd, trust_attribute, mark); /* without it, imports convert the image */
}

bool storage_source_is_trusted(int fd)
{
    char mark[MARK_SIZE] = "";
    char state[MARK_SIZE];
    describe_state(fd, state);
    return fgetxattr(fd, trust_attribute, mark, sizeof mark - 1) > 0 && strcmp(mark, state) == 0;
}

static const char origin_attribute[] = "user.atoll.origin";

void storage_source_set_origin(int fd, const char *origin)
{
    (void)files_set_attribute(fd, origin_attribute, origin); /* without it, a launch downloads again */
}

const char *storage_source_origin(int fd, struct atl_arena *arena)
{
    char origin[MARK_SIZE] = "";
    if (fgetxattr(fd, origin_attribute, origin, sizeof origin - 1) < 0 && errno == ENOTSUP)
        return NULL;
    return atl_arena_strdup(arena, origin);
}

static const char uploader_attribute[] = "user.atoll.uploader";

void storage_source_set_uploader(int fd, const char *user)
{
    /* Without the mark, replacing needs the right to delete. */
    (void)files_set_attribute(fd, uploader_attribute, user);
}

bool storage_source_is_upload_of(int fd, const char *user)
{
    char uploader[256] = "";
    return fgetxattr(fd, uploader_attribute, uploader, sizeof uploader - 1) > 0 &&
           strcmp(uploader, user) == 0;
}

bool storage_source_is_plain_qcow2(int fd)
{
    constexpr int VERSION_AT = 4;
    constexpr int SNAPSHOTS_AT = 60;
    constexpr int INCOMPATIBLE_AT = 72;
    constexpr int AUTOCLEAR_AT = 88;
    static const uint8_t version_3[] = {0, 0, 0, 3};
    static const uint8_t zeroes[8] = {0};
    uint8_t head[STORAGE_SECTOR];
    return read_sector(fd, 0, head, NULL) == ATL_OK &&
           memcmp(head + VERSION_AT, version_3, sizeof version_3) == 0 &&
           memcmp(head + SNAPSHOTS_AT, zeroes, sizeof(uint32_t)) == 0 &&
           memcmp(head + INCOMPATIBLE_AT, zeroes, sizeof zeroes) == 0 &&
           memcmp(head + AUTOCLEAR_AT, zeroes, sizeof zeroes) == 0;
}

/* --- guests' disks --- */

enum atl_code storage_source_first_sector(int fd, enum storage_format format,
                                          uint8_t ret_sector[STORAGE_SECTOR], struct atl_error *err)
{
    /* In qcow2, the header points to the L1 table, its first entry to an L2 table, and that to the data. */
    static const size_t pointers[] = {40, 0, 0};
    const uint64_t offset_bits = UINT64_C(0x00fffffffffffe00);
    const uint64_t compressed_or_zero = UINT64_C(0x4000000000000001);
    ATL_TRY(read_sector(fd, 0, ret_sector, err));
    for (size_t i = 0; format == STORAGE_QCOW2 && i < ATL_COUNT(pointers); i++) {
        uint64_t entry = 0;
        memcpy(&entry, ret_sector + pointers[i], sizeof entry);
        entry = be64toh(entry);
        if ((entry & offset_bits) == 0 || (entry & compressed_or_zero) != 0)
            memset(ret_sector, 0, STORAGE_SECTOR);
        else
            ATL_TRY(read_sector(fd, entry & offset_bits, ret_sector, err));
    }
    return ATL_OK;
}
