/*
 * pxar, the file archive of Proxmox Backup Server: its entries, a reader and a writer. Pure.
 *
 * A plain archive (root.pxar) is one stream. A split archive has a metadata stream (root.mpxar) that refers
 * to file contents in a payload stream (root.ppxar).
 */
#ifndef ATL_BACKUP_FORMAT_PXAR_H
#define ATL_BACKUP_FORMAT_PXAR_H

#include "backup/format/key_table.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int ATL_PXAR_NAME_MAX = 4096;
constexpr int ATL_PXAR_PATH_MAX = 1 << 16;
constexpr int ATL_PXAR_DEPTH_MAX = 2048;
constexpr int ATL_PXAR_HEADER_SIZE = 16;

/* The file types have the values of the bits S_IFMT, shifted down. */
enum atl_pxar_kind {
    ATL_PXAR_HARDLINK = 0,
    ATL_PXAR_FIFO = 1,
    ATL_PXAR_CHARACTER = 2,
    ATL_PXAR_FOLDER = 4,
    ATL_PXAR_BLOCK = 6,
    ATL_PXAR_FILE = 8,
    ATL_PXAR_SYMLINK = 10,
    ATL_PXAR_SOCKET = 12,
};

/* The bits of an entry's `flags` that Atoll saves and restores. */
constexpr int ATL_PXAR_APPEND_ONLY = 0x10000;
constexpr int ATL_PXAR_IMMUTABLE = 0x400000;

struct atl_pxar_xattr {
    const char *name;
    const uint8_t *value;
    size_t size;
};

/* A hard link has only `path`, `kind` and `link`. */
struct atl_pxar_entry {
    const char *path; /* "etc/hosts"; "" is the root. No component is empty, "." or "..". */
    enum atl_pxar_kind kind;
    uint32_t mode; /* 0 to 07777 */
    uint32_t uid;
    uint32_t gid;
    int64_t mtime_s;
    uint32_t mtime_ns;
    int64_t atime_s; /* only for copies; archives have no access times */
    uint32_t atime_ns;
    uint64_t size; /* of a file */
    const char
        *link; /* the text of a symbolic link; the path of a hard link's target, in the form of `path` */
    uint64_t major;
    uint64_t minor;
    uint64_t flags;
    uint64_t project; /* quota project id; 0: none */
    /* ACLs and capabilities are among these, with the names and values that Linux gives them. */
    const struct atl_pxar_xattr *xattrs;
    size_t xattr_count;
    bool is_reference;       /* the content of the file lies in the payload stream ... */
    uint64_t payload_offset; /* ... behind a header at this offset */
    /* Identifies the state of a file for the next backup; zero: none. Stored archives have no stamps. */
    struct atl_key stamp;
};

/* Returns a copy with its texts and attributes in the arena. */
struct atl_pxar_entry atl_pxar_entry_copy(const struct atl_pxar_entry *entry, struct atl_arena *arena);

/* --- reading --- */

#define ATL_PXAR_STREAM UINT64_MAX

struct atl_pxar_source {
    /* Reads exactly `size` bytes, or fails. The reader makes many small calls. */
    enum atl_code (*read)(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err);
    void *user;
    uint64_t
        size; /* ATL_PXAR_STREAM: unknown. Then only _next() and _read() work, and offsets never decrease. */
};

/*
 * All functions return the errors of a source, and ATL_E_INVALID "the archive is damaged ...". After an
 * error, only _seek(), _list() and _free() may follow.
 */
struct atl_pxar_reader;
#define ATL_PXAR_READER_AT_EXIT ATL_CLEANUP(atl_pxar_reader_free)
/* The sources are copied. payload: NULL for a plain archive, or if no content is read. */
struct atl_pxar_reader *atl_pxar_reader_new(const struct atl_pxar_source *archive,
                                            const struct atl_pxar_source *payload);
/* Returns another reader of the same sources, at the start. */
struct atl_pxar_reader *atl_pxar_reader_copy(const struct atl_pxar_reader *reader);
void atl_pxar_reader_free(struct atl_pxar_reader **reader);

/* Returns the next entry, a folder before its content, or NULL at the end. It is valid until the next entry.
 */
enum atl_code atl_pxar_next(struct atl_pxar_reader *reader, const struct atl_pxar_entry **ret_entry,
                            struct atl_error *err);
/* Reads the next bytes of the current file. Fills the buffer unless the file ends; 0 bytes at its end. */
enum atl_code atl_pxar_read(struct atl_pxar_reader *reader, void *bytes, size_t size, size_t *ret_size,
                            struct atl_error *err);
/* Returns the offset of the header before the current file's content, in the stream that holds the content.
 */
uint64_t atl_pxar_payload_offset(const struct atl_pxar_reader *reader);
/*
 * Finds a path through the tables of its folders. _next() then returns this entry and all below it, with
 * their whole paths. Extra slashes are ignored, and links are not followed: to read a hard link, seek a copy
 * of its `link`. Errors: ATL_E_ABSENT.
 */
enum atl_code atl_pxar_seek(struct atl_pxar_reader *reader, const char *path, struct atl_error *err);
/*
 * Calls fn for each entry directly in a folder, in archive order, until it fails. fn must not use this
 * reader. Errors: ATL_E_ABSENT no such folder.
 */
typedef enum atl_code atl_pxar_entry_fn(const struct atl_pxar_entry *entry, void *user,
                                        struct atl_error *err);
enum atl_code atl_pxar_list(struct atl_pxar_reader *reader, const char *path, atl_pxar_entry_fn *fn,
                            void *user, struct atl_error *err);

/* --- writing --- */

struct atl_pxar_sink {
    enum atl_code (*write)(void *user, const void *bytes, size_t size, struct atl_error *err);
    void *user;
};

/* All functions return the errors of the sink. */
struct atl_pxar_writer;
#define ATL_PXAR_WRITER_AT_EXIT ATL_CLEANUP(atl_pxar_writer_free)
/* is_split: writes the metadata stream of a split archive. The caller writes the payload stream. */
struct atl_pxar_writer *atl_pxar_writer_new(const struct atl_pxar_sink *sink, bool is_split);
void atl_pxar_writer_free(struct atl_pxar_writer **writer);
/* Accepts the names of a folder in any order, to copy the archive of another program. */
void atl_pxar_writer_allow_unsorted(struct atl_pxar_writer *writer);
/*
 * Adds an entry. The root is first, and a folder's content follows the folder, sorted by name. Unless a file
 * is a reference, pass its `size` bytes to _write() next.
 * Errors: ATL_E_INVALID wrong order, an invalid ACL, or the target of a hard link is not an earlier file.
 */
enum atl_code atl_pxar_add(struct atl_pxar_writer *writer, const struct atl_pxar_entry *entry,
                           struct atl_error *err);
enum atl_code atl_pxar_write(struct atl_pxar_writer *writer, const void *bytes, size_t size,
                             struct atl_error *err);
enum atl_code atl_pxar_finish(struct atl_pxar_writer *writer, struct atl_error *err);

/* A payload stream consists of a start mark, a header and the content for each file, and an end mark. */
enum atl_pxar_payload { ATL_PXAR_PAYLOAD_START, ATL_PXAR_PAYLOAD_FILE, ATL_PXAR_PAYLOAD_END };
void atl_pxar_payload_header(enum atl_pxar_payload kind, uint64_t size,
                             uint8_t ret_header[ATL_PXAR_HEADER_SIZE]);

/* True if the path has the form of atl_pxar_entry.path. */
bool atl_pxar_path_is_valid(const char *path);
/* Returns the number of components of a valid path. */
size_t atl_pxar_path_depth(const char *path);
/* Returns the last component of a valid path. */
const char *atl_pxar_path_name(const char *path);

#endif
