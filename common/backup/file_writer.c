/* Writes files as an archive; see file_writer.h. */
#include "backup/file_writer.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/walk.h"
#include "pure/base/array.h"

constexpr int EXTENTS_MAX = 1 << 20;

static const char zeros[ATL_TAR_END];

struct atl_tar_extent atl_file_find_extent(const struct atl_file_content *content, uint64_t offset)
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

static enum atl_code copy_extent(struct atl_file_writer *writer, const char *path,
                                 const struct atl_file_content *content, struct atl_tar_extent extent,
                                 struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && extent.size > 0) {
        errno = ENODATA;
        const ssize_t got = pread(content->fd, writer->buffer,
                                  extent.size < ATL_FILE_WRITER_BYTES ? extent.size : ATL_FILE_WRITER_BYTES,
                                  (off_t)(content->start + extent.offset));
        if (got <= 0)
            return atl_walk_fail(path, err);
        const size_t size = (size_t)got;
        code = writer->pxar != NULL ? atl_pxar_write(writer->pxar, writer->buffer, size, err)
                                    : atl_file_stream_write(writer->stream, writer->buffer, size, err);
        if (writer->on_progress != NULL)
            writer->on_progress(size, writer->user);
        extent.offset += size;
        extent.size -= size;
    }
    return code;
}

static enum atl_code add_tar_header(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                    const struct atl_tar_extent *extents, size_t count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf header = {0};
    if (!atl_tar_header(entry, extents, count, &header))
        return atl_fail(err, ATL_E_INVALID, NULL, "'/%.200s' has an invalid ACL", entry->path);
    return atl_file_stream_write(writer->stream, header.data, header.length, err);
}

static enum atl_code add_tar_entry(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                   const struct atl_file_content *content, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_tar_extent *extents = NULL;
    size_t count = 0;
    size_t capacity = 0;
    uint64_t size = 0;
    for (struct atl_tar_extent extent = atl_file_find_extent(content, 0); extent.size > 0;
         extent = atl_file_find_extent(content, extent.offset + extent.size)) {
        if (count == EXTENTS_MAX || extent.size % ATL_TAR_BLOCK != 0)
            extent.size = content->size - extent.offset;
        ATL_APPEND(&arena, extents, count, &capacity, extent);
        size += extent.size;
    }
    ATL_TRY(add_tar_header(writer, entry, extents, count, err));
    for (size_t i = 0; i < count; i++)
        ATL_TRY(copy_extent(writer, entry->path, content, extents[i], err));
    return atl_file_stream_write(writer->stream, zeros, atl_tar_padding(size), err);
}

enum atl_code atl_file_writer_add_text(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                       const char *text, struct atl_error *err)
{
    ATL_TRY(add_tar_header(writer, entry, &(struct atl_tar_extent){0, entry->size}, 1, err));
    ATL_TRY(atl_file_stream_write(writer->stream, text, entry->size, err));
    return atl_file_stream_write(writer->stream, zeros, atl_tar_padding(entry->size), err);
}

enum atl_code atl_file_writer_add(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                  const struct atl_file_content *content, struct atl_error *err)
{
    if (writer->pxar == NULL)
        return entry->kind != ATL_PXAR_SOCKET ? add_tar_entry(writer, entry, content, err) : ATL_OK;
    ATL_TRY(atl_pxar_add(writer->pxar, entry, err));
    return copy_extent(writer, entry->path, content, (struct atl_tar_extent){0, content->size}, err);
}

enum atl_code atl_file_writer_finish(struct atl_file_writer *writer, struct atl_error *err)
{
    if (writer->pxar != NULL)
        ATL_TRY(atl_pxar_finish(writer->pxar, err));
    else
        ATL_TRY(atl_file_stream_write(writer->stream, zeros, sizeof zeros, err));
    return atl_file_stream_flush(writer->stream, err);
}

void atl_file_writer_init(struct atl_file_writer *writer, int fd, bool is_pxar)
{
    *writer = (struct atl_file_writer){.stream = atl_file_stream_new(fd),
                                       .buffer = atl_realloc(NULL, ATL_FILE_WRITER_BYTES)};
    const struct atl_pxar_sink sink = atl_file_stream_sink(writer->stream);
    if (is_pxar)
        writer->pxar = atl_pxar_writer_new(&sink, false);
}

void atl_file_writer_done(struct atl_file_writer *writer)
{
    atl_pxar_writer_free(&writer->pxar);
    free(writer->stream);
    free(writer->buffer);
}
