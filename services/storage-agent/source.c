/* Probes and unpacks untrusted files; see source.h. */
#include "source.h"

#include <endian.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "core/volume_chunk.h"
#include "drivers/driver.h"
#include "io/loop.h"
#include "io/wait.h"
#include "run.h"

enum { HOLE_BYTES = 4096 };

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
    off_t length = lseek(fd, 0, SEEK_END);
    if (length <= 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is empty");
    struct storage_ends ends = {.length = (uint64_t)length};
    struct storage_image image = {0};
    enum storage_format format = STORAGE_RAW;
    enum atl_code code = read_sector(fd, 0, ends.head, err);
    if (code == ATL_OK && length >= STORAGE_SECTOR)
        code = read_sector(fd, ends.length - STORAGE_SECTOR, ends.tail, err);
    if (code == ATL_OK)
        code = storage_probe(&ends, name, &format, err);
    if (code == ATL_OK && storage_probe_head(ends.head) != NULL && !storage_format_is_compressed(format))
        code = storage_read_image(fd, format, &image, err);
    if (code != ATL_OK)
        return code;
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
        enum atl_code code =
            memcmp(bytes + done, zeroes, part) == 0 ? ATL_OK : write_block(sink, bytes + done, part, err);
        if (code != ATL_OK)
            return code;
        sink->length += part;
    }
    atl_ns delay = storage_volume_chunk_delay(sink->written, sink->unpack->limit_bytes_s,
                                              atl_clock_monotonic() - sink->started_at);
    (void)atl_wait_sleep(delay, sink->unpack->cancel); /* storage_run() notices a cancellation */
    return ATL_OK;
}

/* The programs verify the checksums of their formats, and keep a hostile file out of this process. */
enum atl_code storage_source_unpack(const struct storage_unpack *unpack, struct atl_error *err)
{
    atl_assert(storage_format_is_compressed(unpack->format));
    struct sink sink = {.unpack = unpack, .started_at = atl_clock_monotonic()};
    bool needs_bound = unpack->format == STORAGE_XZ || unpack->format == STORAGE_ZSTD;
    const char *const argv[] = {storage_format_to_text(unpack->format), "-dc",
                                needs_bound ? "--memory=512MiB" : NULL, NULL};
    const struct storage_filter filter = {.input = unpack->from, .consume = write_unpacked, .user = &sink};
    const struct storage_run run = {.argv = argv, .filter = &filter, .cancel = unpack->cancel};
    if (lseek(unpack->from, 0, SEEK_SET) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    enum atl_code code = storage_run(&run, err);
    if (code == ATL_OK && ftruncate(unpack->to, (off_t)sink.length) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unpack the image: %s", strerror(errno));
    return code;
}

/* --- guests' disks --- */

enum atl_code storage_source_first_sector(int fd, enum storage_format format,
                                          uint8_t ret_sector[STORAGE_SECTOR], struct atl_error *err)
{
    /* In qcow2, the header points to the L1 table, its first entry to an L2 table, and that to the data. */
    static const size_t pointers[] = {40, 0, 0};
    const uint64_t offset_bits = UINT64_C(0x00fffffffffffe00);
    const uint64_t compressed_or_zero = UINT64_C(0x4000000000000001);
    enum atl_code code = read_sector(fd, 0, ret_sector, err);
    for (size_t i = 0; code == ATL_OK && format == STORAGE_QCOW2 && i < ATL_COUNT(pointers); i++) {
        uint64_t entry = 0;
        memcpy(&entry, ret_sector + pointers[i], sizeof entry);
        entry = be64toh(entry);
        if ((entry & offset_bits) == 0 || (entry & compressed_or_zero) != 0)
            memset(ret_sector, 0, STORAGE_SECTOR);
        else
            code = read_sector(fd, entry & offset_bits, ret_sector, err);
    }
    return code;
}
