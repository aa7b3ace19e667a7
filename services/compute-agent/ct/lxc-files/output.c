/* Writes entries to the stream, as tar or pxar. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "ct/lxc-files/files.h"

enum { EXTENTS_MAX = 1 << 20 };

static const char zeros[ATL_TAR_END];

struct atl_tar_extent compute_ct_find_extent(const struct compute_ct_content *content, uint64_t offset)
{
    const uint64_t end = content->start + content->size;
    if (offset >= content->size)
        return (struct atl_tar_extent){0};
    const off_t data = lseek(content->fd, (off_t)(content->start + offset), SEEK_DATA);
    if (data < 0 ? errno == ENXIO : (uint64_t)data >= end)
        return (struct atl_tar_extent){0};
    const off_t hole = data < 0 ? -1 : lseek(content->fd, data, SEEK_HOLE);
    if (hole <= data)
        return (struct atl_tar_extent){offset, content->size - offset};
    return (struct atl_tar_extent){(uint64_t)data - content->start,
                                   ((uint64_t)hole < end ? (uint64_t)hole : end) - (uint64_t)data};
}

static enum atl_code copy_extent(struct compute_ct_output *output, const char *path,
                                 const struct compute_ct_content *content, struct atl_tar_extent extent,
                                 struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && extent.size > 0) {
        errno = ENODATA;
        const ssize_t got = pread(content->fd, output->buffer,
                                  extent.size < COMPUTE_CT_COPY_BYTES ? extent.size : COMPUTE_CT_COPY_BYTES,
                                  (off_t)(content->start + extent.offset));
        if (got <= 0)
            return compute_ct_fail_read(path, err);
        const size_t size = (size_t)got;
        code = output->pxar != NULL ? atl_pxar_write(output->pxar, output->buffer, size, err)
                                    : atl_file_stream_write(output->stream, output->buffer, size, err);
        compute_ct_meter_add(&output->meter, size);
        extent.offset += size;
        extent.size -= size;
    }
    return code;
}

static enum atl_code add_tar_header(struct compute_ct_output *output, const struct atl_pxar_entry *entry,
                                    const struct atl_tar_extent *extents, size_t count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf header = {0};
    if (!atl_tar_header(entry, extents, count, &header))
        return atl_fail(err, ATL_E_INVALID, NULL, "'/%.200s' has an invalid ACL", entry->path);
    return atl_file_stream_write(output->stream, header.data, header.length, err);
}

static enum atl_code add_tar_entry(struct compute_ct_output *output, const struct atl_pxar_entry *entry,
                                   const struct compute_ct_content *content, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_tar_extent *extents = NULL;
    size_t count = 0;
    size_t capacity = 0;
    uint64_t size = 0;
    for (struct atl_tar_extent extent = compute_ct_find_extent(content, 0); extent.size > 0;
         extent = compute_ct_find_extent(content, extent.offset + extent.size)) {
        if (count == EXTENTS_MAX || extent.size % ATL_TAR_BLOCK != 0)
            extent.size = content->size - extent.offset;
        extents = atl_arena_grow(&arena, extents, count, &capacity, sizeof extent);
        extents[count++] = extent;
        size += extent.size;
    }
    enum atl_code code = add_tar_header(output, entry, extents, count, err);
    for (size_t i = 0; code == ATL_OK && i < count; i++)
        code = copy_extent(output, entry->path, content, extents[i], err);
    return code == ATL_OK ? atl_file_stream_write(output->stream, zeros, atl_tar_padding(size), err) : code;
}

enum atl_code compute_ct_output_add(struct compute_ct_output *output, const struct atl_pxar_entry *entry,
                                    const struct compute_ct_content *content, struct atl_error *err)
{
    output->meter.done_bytes += entry->is_reference ? entry->size : 0;
    compute_ct_meter_add(&output->meter, 0);
    if (output->pxar == NULL)
        return entry->kind != ATL_PXAR_SOCKET ? add_tar_entry(output, entry, content, err) : ATL_OK;
    enum atl_code code = atl_pxar_add(output->pxar, entry, err);
    return code == ATL_OK
               ? copy_extent(output, entry->path, content, (struct atl_tar_extent){0, content->size}, err)
               : code;
}

static enum atl_code add_text(struct compute_ct_output *output, const char *path, const char *text,
                              struct atl_error *err)
{
    const struct atl_pxar_entry entry = {
        .path = path, .kind = ATL_PXAR_FILE, .mode = 0644, .mtime_s = time(NULL), .size = strlen(text)};
    enum atl_code code = add_tar_header(output, &entry, &(struct atl_tar_extent){0, entry.size}, 1, err);
    if (code == ATL_OK)
        code = atl_file_stream_write(output->stream, text, entry.size, err);
    return code == ATL_OK ? atl_file_stream_write(output->stream, zeros, atl_tar_padding(entry.size), err)
                          : code;
}

enum atl_code compute_ct_output_init(struct compute_ct_output *output, const Atoll__Lxc__V1__FilesSpec *spec,
                                     struct atl_error *err)
{
    *output = (struct compute_ct_output){.stream = atl_file_stream_new(COMPUTE_CT_STREAM_FD),
                                         .meter = {.label = "saving", .limit_kib_s = spec->limit_kib_s},
                                         .buffer = atl_realloc(NULL, COMPUTE_CT_COPY_BYTES)};
    const struct atl_pxar_sink sink = atl_file_stream_sink(output->stream);
    if (spec->pxar) {
        output->pxar = atl_pxar_writer_new(&sink, false);
        return ATL_OK;
    }
    enum atl_code code = add_text(output, ATL_TAR_CONFIG, spec->config != NULL ? spec->config : "", err);
    return code == ATL_OK && spec->firewall != NULL ? add_text(output, ATL_TAR_FIREWALL, spec->firewall, err)
                                                    : code;
}

void compute_ct_output_done(struct compute_ct_output *output)
{
    atl_pxar_writer_free(&output->pxar);
    free(output->stream);
    free(output->buffer);
}

enum atl_code compute_ct_output_finish(struct compute_ct_output *output, struct atl_error *err)
{
    enum atl_code code = output->pxar != NULL
                             ? atl_pxar_finish(output->pxar, err)
                             : atl_file_stream_write(output->stream, zeros, sizeof zeros, err);
    return code == ATL_OK ? atl_file_stream_flush(output->stream, err) : code;
}
