/* Writes entries and the contents of their files to a descriptor, as tar or pxar. All functions block. */
#ifndef ATL_BACKUP_FILE_WRITER_H
#define ATL_BACKUP_FILE_WRITER_H

#include "backup/file_stream.h"
#include "backup/format/tar.h"

constexpr int ATL_FILE_WRITER_BYTES = 1 << 20;

/* The bytes of a file: `size` bytes at `start` of a descriptor. */
struct atl_file_content {
    int fd;
    uint64_t start;
    uint64_t size;
};
/* Returns the first range without holes at or after `offset`; its size is 0 if there is none. */
struct atl_tar_extent atl_file_find_extent(const struct atl_file_content *content, uint64_t offset);

struct atl_file_writer {
    struct atl_file_stream *stream;
    struct atl_pxar_writer *pxar; /* NULL: tar */
    uint8_t *buffer;              /* ATL_FILE_WRITER_BYTES; the caller may use it between two calls */
    void (*on_progress)(size_t size, void *user); /* reports bytes of contents; may be NULL */
    void *user;
};
#define ATL_FILE_WRITER_AT_EXIT ATL_CLEANUP(atl_file_writer_done)
void atl_file_writer_init(struct atl_file_writer *writer, int fd, bool is_pxar); /* fd is borrowed */
void atl_file_writer_done(struct atl_file_writer *writer);

/*
 * content: empty unless the entry is a file that is not a reference. tar leaves sockets out.
 * Errors of all: ATL_E_IO reading; ATL_E_INVALID an ACL; those of file_stream.h.
 */
enum atl_code atl_file_writer_add(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                  const struct atl_file_content *content, struct atl_error *err);
/* Adds a file with entry->size bytes of text; only for tar. */
enum atl_code atl_file_writer_add_text(struct atl_file_writer *writer, const struct atl_pxar_entry *entry,
                                       const char *text, struct atl_error *err);
enum atl_code atl_file_writer_finish(struct atl_file_writer *writer, struct atl_error *err);

#endif
