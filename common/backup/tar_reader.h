/* Reads a tar archive as pxar entries, with libarchive. The archive may be hostile. All functions block. */
#ifndef ATL_BACKUP_TAR_READER_H
#define ATL_BACKUP_TAR_READER_H

#include "backup/extract.h"

struct archive;

struct atl_tar_options {
    bool may_be_compressed; /* runs the program lzop for its format */
    /* GNU tar writes names into ACLs. These texts of /etc/passwd and /etc/group give their ids; may be NULL.
     */
    const char *users;
    const char *groups;
    /*
     * So many large files without holes are references into the uncompressed archive. Their content begins
     * ATL_PXAR_HEADER_SIZE bytes behind payload_offset.
     */
    size_t references_max;
    /*
     * An open archive of libarchive, borrowed, which replaces the descriptor. Many programs write templates,
     * so the reader accepts warnings and a missing end mark, and leaves invalid paths to the extractor.
     */
    struct archive *template_archive;
};

/* Errors of all functions: ATL_E_INVALID "the archive is damaged ...". */
struct atl_tar_reader;
#define ATL_TAR_READER_AT_EXIT ATL_CLEANUP(atl_tar_reader_free)
/* Borrows fd and the texts, and reads nothing yet. */
struct atl_tar_reader *atl_tar_reader_new(int fd, const struct atl_tar_options *options);
void atl_tar_reader_free(struct atl_tar_reader **reader);

/*
 * Returns the next entry, valid until the next one, or NULL after the end mark. An unknown name in an ACL
 * gets the id UINT32_MAX, which Linux refuses.
 */
enum atl_code atl_tar_next(struct atl_tar_reader *reader, const struct atl_pxar_entry **ret_entry,
                           struct atl_error *err);

struct atl_tar_block {
    const void *bytes; /* valid until the next call; NULL: the file has ended */
    size_t size;
    uint64_t offset; /* skips holes */
};
enum atl_code atl_tar_read(struct atl_tar_reader *reader, struct atl_tar_block *ret_block,
                           struct atl_error *err);

/* Extracts the entry that atl_tar_next() has returned. Errors: also those of the extractor. */
enum atl_code atl_tar_extract(struct atl_tar_reader *reader, struct atl_extractor *extractor,
                              const struct atl_pxar_entry *entry, struct atl_error *err);

#endif
