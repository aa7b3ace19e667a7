/* Detects the format of untrusted files and unpacks them. All functions block. */
#ifndef STORAGE_SOURCE_H
#define STORAGE_SOURCE_H

#include <stdatomic.h>

#include "core/probe.h"

/*
 * Detects the format of an open file with storage_probe(), and rejects an image that needs other files.
 * ret_size_bytes is the virtual size, or the file size if the header has none.
 * Errors: ATL_E_INVALID, ATL_E_IO.
 */
enum atl_code storage_source_probe(int fd, const char *name, enum storage_format *ret_format,
                                   uint64_t *ret_size_bytes, struct atl_error *err);

/* A range of a file, such as a member of an archive. */
struct storage_part {
    int fd;
    uint64_t offset;
    uint64_t length;
};
enum atl_code storage_source_probe_part(const struct storage_part *part, const char *name,
                                        enum storage_format *ret_format, uint64_t *ret_size_bytes,
                                        struct atl_error *err);

/* Checks that the file begins as a tar archive, which may be compressed. Errors: ATL_E_INVALID, ATL_E_IO. */
enum atl_code storage_source_check_template(int fd, struct atl_error *err);

struct storage_unpack {
    const char *program; /* "gzip", "xz" and so on */
    bool packs;          /* compress instead */
    int from;
    uint64_t offset;        /* of a gzip stream in an archive; other bytes may follow it */
    int to;                 /* an empty file; zeroes become holes */
    uint64_t free_bytes;    /* maximum number of bytes to write */
    uint64_t limit_bytes_s; /* 0: no limit */
    const atomic_bool *cancel;
    void (*on_progress)(double share, void *user); /* may be NULL */
    void *user;
};

/* Errors: see storage_run(); ATL_E_LIMIT not enough space. */
enum atl_code storage_source_unpack(const struct storage_unpack *unpack, struct atl_error *err);

/*
 * A trusted image comes from a source that an administrator has named, and has its publisher's checksum. QEMU
 * may use a plain copy of it. A file system without extended attributes has no such images.
 */
void storage_source_trust(int fd);
bool storage_source_is_trusted(int fd);
/* The origin of a download; see storage_origin_fits(). */
void storage_source_set_origin(int fd, const char *origin);
const char *storage_source_origin(int fd, struct atl_arena *arena);
/* The same for the user who has uploaded a file. A file without that mark is nobody's upload. */
void storage_source_set_uploader(int fd, const char *user);
bool storage_source_is_upload_of(int fd, const char *user);
/* True for version 3 without snapshots, bitmaps and features that another QEMU could lack. */
bool storage_source_is_plain_qcow2(int fd);

/* Reads the first sector as the guest of a raw or qcow2 volume sees it. A sector that is unallocated or
 * compressed reads as zeroes. Errors: ATL_E_IO. */
enum atl_code storage_source_first_sector(int fd, enum storage_format format,
                                          uint8_t ret_sector[STORAGE_SECTOR], struct atl_error *err);

#endif
