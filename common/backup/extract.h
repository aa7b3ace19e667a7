/*
 * Writes the entries of a file archive into a folder. The archive may be hostile: no link is followed, and
 * nothing is written outside the folder. All functions block.
 */
#ifndef ATL_BACKUP_EXTRACT_H
#define ATL_BACKUP_EXTRACT_H

#include "backup/format/pxar.h"

struct atl_extract_options {
    bool without_owners; /* the files belong to the caller, and lose their set-id bits */
    bool ignore_errors;  /* skips entries that cannot be written, unless the disk is full */
    bool needs_devices;  /* a device node that the caller may not create is an error */
    /*
     * For a process that has the folder as its root. Follows links in the paths, replaces empty folders, and
     * skips the owners and attributes that it cannot set.
     */
    bool is_template;
    /*
     * Updates an earlier copy that nothing else changes. An existing name must be a folder for a folder, or a
     * regular file for a file, which keeps its content. Each entry gets its access time and exactly its
     * attributes. Needs /proc, and is the only mode for a process with threads.
     */
    bool is_update;
    /* Reports an entry or an attribute that was left out. May be NULL. */
    void (*on_skipped)(const char *reason, void *user);
    /* Reports a file or folder with `flags`. The extractor sets none, because they forbid changes. May be
     * NULL. */
    void (*on_flags)(const struct atl_pxar_entry *entry, void *user);
    /* Reports bytes of file contents. May be NULL. */
    void (*on_progress)(size_t size, void *user);
    /*
     * If it is set, a file that is a reference gets its size and attributes, but no content. The function
     * borrows the file's descriptor, and returns false with errno to fail.
     */
    bool (*on_reference)(const struct atl_pxar_entry *entry, int fd, void *user);
    /*
     * May move an old file to the name of a reference, in parent_fd. Returns it, open for writing, or -1 to
     * get an empty file. May be NULL.
     */
    int (*reuse_file)(const struct atl_pxar_entry *entry, int parent_fd, void *user);
    void *user;
    const char *advice_if_full; /* borrowed; follows the error of a full disk or quota; may be NULL */
};

/* Writes to a file, but skips blocks of zeros. Returns false with errno. */
[[nodiscard]] bool atl_extract_write_sparse(int fd, uint64_t offset, const void *bytes, size_t size);

/*
 * Extracts the remaining entries of the reader. After atl_pxar_seek(), a folder's content goes directly into
 * folder_fd, and another entry keeps its name. A hard link to a file outside the selection becomes a copy.
 * Device nodes and extended attributes that the caller may not create are skipped. Blocks of zeros become
 * holes. Errors: those of the reader; ATL_E_IO.
 */
enum atl_code atl_pxar_extract(struct atl_pxar_reader *reader, int folder_fd,
                               const struct atl_extract_options *options, struct atl_error *err);

/* The same for entries from another source, in any order. Errors: ATL_E_INVALID a path; ATL_E_IO. */
struct atl_extractor;
#define ATL_EXTRACTOR_AT_EXIT ATL_CLEANUP(atl_extractor_free)
/* folder_fd is borrowed, and options are copied. */
struct atl_extractor *atl_extractor_new(int folder_fd, const struct atl_extract_options *options);
void atl_extractor_free(struct atl_extractor **extractor);
/* Call _begin(), then _write() for the content of a file, then _end() with the same entry. */
enum atl_code atl_extractor_begin(struct atl_extractor *extractor, const struct atl_pxar_entry *entry,
                                  struct atl_error *err);
enum atl_code atl_extractor_write(struct atl_extractor *extractor, uint64_t offset, const void *bytes,
                                  size_t size, struct atl_error *err);
enum atl_code atl_extractor_end(struct atl_extractor *extractor, const struct atl_pxar_entry *entry,
                                struct atl_error *err);
/* Returns the current file, borrowed until _end(), for a caller that writes the content itself. */
int atl_extractor_file(const struct atl_extractor *extractor);
/* True if an error was caused by a full disk or quota. */
bool atl_extractor_is_full(const struct atl_extractor *extractor);
/* Gives the folders their attributes. */
enum atl_code atl_extractor_finish(struct atl_extractor *extractor, struct atl_error *err);

#endif
