/*
 * Buffered reads and writes on the socket between atoll-lxc-files and atoll-backup-files. All functions
 * block. Errors: ATL_E_UNAVAILABLE the other program has ended.
 *
 * The socket carries an uncompressed tar archive or a plain pxar archive. Before a pxar backup, the mover
 * sends the stamps of the previous backup as key records, and then a record of zeros. The archive refers to
 * the previous payload stream for each file that has one of these stamps.
 *
 * In a live restore, the pxar archive has references instead of most contents. After its end, atoll-lxc-files
 * sends requests for these contents, and the mover answers each with the bytes.
 *
 * A restore in place has references too. After the archive, atoll-lxc-files sends one byte. For each chunk of
 * the payload stream, the mover then sends an atl_file_chunk, and gets the bytes that the present files would
 * give that chunk. It answers with the byte 0 if their digest is right, or with 1 and the chunk.
 */
#ifndef ATL_BACKUP_FILE_STREAM_H
#define ATL_BACKUP_FILE_STREAM_H

#include "backup/format/pxar.h"

#define ATL_FILE_STREAM_ENDED "the stream of files ended too early" /* the text of that error */

/* Exit codes of both programs, besides 0 and 1. */
constexpr int ATL_FILE_STREAM_BROKEN = 4;
constexpr int ATL_FILE_STREAM_RETRY = 5; /* the previous backup may be damaged */

enum {
    ATL_FILE_STREAM_REFERENCES_MAX = 500000, /* the kernel keeps about 1 KiB for each until it is filled */
    ATL_FILE_STREAM_PIECE_BYTES =
        1 << 20, /* smaller files between their metadata are not worth a reference */
};

struct atl_file_request {
    uint64_t payload_offset; /* of the file, as in its entry */
    uint64_t file_bytes;
    uint64_t position;  /* in the file */
    uint32_t size;      /* at most ATL_FILE_STREAM_PIECE_BYTES */
    uint32_t is_urgent; /* 0: the next part of a pass over all files */
};

constexpr int ATL_FILE_STREAM_CHUNK_MAX = 16 << 20;
constexpr int ATL_FILE_STREAM_COMPARED_MAX = 10000000; /* files */

struct atl_file_chunk {
    uint32_t size; /* at most ATL_FILE_STREAM_CHUNK_MAX */
    uint32_t is_last;
};

/* A stream is used for one direction. Free it with free(). */
struct atl_file_stream;
struct atl_file_stream *atl_file_stream_new(int fd); /* fd is borrowed */

struct atl_pxar_source atl_file_stream_source(struct atl_file_stream *stream);
struct atl_pxar_sink atl_file_stream_sink(struct atl_file_stream *stream);
enum atl_code atl_file_stream_write(struct atl_file_stream *stream, const void *bytes, size_t size,
                                    struct atl_error *err);
enum atl_code atl_file_stream_flush(struct atl_file_stream *stream, struct atl_error *err);

#endif
