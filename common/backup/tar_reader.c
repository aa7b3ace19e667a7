/* Converts the entries of libarchive to pxar entries. */
#include "backup/tar_reader.h"

#include <archive.h>
#include <archive_entry.h>
#include <iconv.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>

#include "backup/file_stream.h"
#include "backup/format/posix_acl.h"
#include "backup/format/tar.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"

constexpr int BLOCK_BYTES = 1 << 18;

struct atl_tar_reader {
    struct archive *in;
    int fd;
    bool is_open;
    struct atl_tar_options options;
    struct atl_pxar_entry entry;
    struct atl_arena arena; /* of one entry */
};

static enum atl_code fail_damaged(const struct atl_tar_reader *reader, const char *reason,
                                  struct atl_error *err)
{
    (void)atl_fail(err, ATL_E_INVALID, NULL, "the %s is damaged near '/%.200s': %s",
                   reader->options.template_archive != NULL ? "template" : "archive", reader->entry.path,
                   reason ?: "it cannot be read");
    return ATL_E_INVALID;
}

/* Removes empty and "." components. */
static char *clean_path(const char *path, struct atl_arena *arena)
{
    char *copy = atl_arena_strdup(arena, path);
    char *clean = atl_arena_alloc(arena, strlen(path) + 1);
    char *end = clean;
    char *rest = NULL;
    for (const char *name = strtok_r(copy, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest))
        if (strcmp(name, ".") != 0)
            end = stpcpy(end > clean ? stpcpy(end, "/") : end, name);
    return clean;
}

/* --- attributes --- */

static uint64_t find_id(const char *table, const char *name)
{
    for (const char *line = table; name != NULL && line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n' ? 1 : 0;
        const size_t length = strlen(name);
        const char *id =
            strncmp(line, name, length) == 0 && line[length] == ':' ? strchr(line + length + 1, ':') : NULL;
        if (id != NULL)
            return strtoull(id + 1, NULL, 10);
    }
    return UINT32_MAX;
}

static enum atl_posix_acl_tag convert_tag(int tag)
{
    switch (tag) {
    case ARCHIVE_ENTRY_ACL_USER_OBJ:
        return ATL_POSIX_ACL_OWNER;
    case ARCHIVE_ENTRY_ACL_USER:
        return ATL_POSIX_ACL_USER;
    case ARCHIVE_ENTRY_ACL_GROUP_OBJ:
        return ATL_POSIX_ACL_OWNING_GROUP;
    case ARCHIVE_ENTRY_ACL_GROUP:
        return ATL_POSIX_ACL_GROUP;
    case ARCHIVE_ENTRY_ACL_MASK:
        return ATL_POSIX_ACL_MASK;
    default:
        return ATL_POSIX_ACL_OTHER;
    }
}

static struct atl_posix_acl read_acl(struct atl_tar_reader *reader, struct archive_entry *from, int wanted)
{
    struct atl_posix_acl acl = {0};
    int type = 0;
    int permissions = 0;
    int tag = 0;
    int id = 0;
    const char *name = NULL;
    if (archive_entry_acl_reset(from, wanted) == 0)
        return acl;
    while (archive_entry_acl_next(from, wanted, &type, &permissions, &tag, &id, &name) == ARCHIVE_OK) {
        const char *table = tag == ARCHIVE_ENTRY_ACL_USER ? reader->options.users : reader->options.groups;
        atl_posix_acl_add(&acl, convert_tag(tag), (uint64_t)permissions,
                          id >= 0 ? (uint64_t)id : find_id(table, name), &reader->arena);
    }
    return acl;
}

/* GNU tar escapes "=" and "%" in the names of attributes. */
static const char *unescape_name(const char *name, struct atl_arena *arena)
{
    char *plain = atl_arena_alloc(arena, strlen(name) + 1);
    for (char *to = plain; *name != '\0'; to++) {
        const bool is_equals = atl_text_begins(name, "%3D");
        *to = *(is_equals ? "=" : name);
        name += is_equals || atl_text_begins(name, "%25") ? 3 : 1;
    }
    return plain;
}

static void read_attributes(struct atl_tar_reader *reader, struct archive_entry *from)
{
    struct atl_pxar_entry *entry = &reader->entry;
    struct atl_pxar_xattr *xattrs =
        atl_arena_array(&reader->arena, struct atl_pxar_xattr, (size_t)archive_entry_xattr_reset(from) + 2);
    const char *name = NULL;
    const void *value = NULL;
    size_t size = 0;
    while (archive_entry_xattr_next(from, &name, &value, &size) == ARCHIVE_OK)
        xattrs[entry->xattr_count++] =
            (struct atl_pxar_xattr){unescape_name(name, &reader->arena), value, size};
    struct atl_posix_acl access = read_acl(reader, from, ARCHIVE_ENTRY_ACL_TYPE_ACCESS);
    struct atl_posix_acl defaults = read_acl(reader, from, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT);
    const struct atl_posix_acl_rule *mask = atl_posix_acl_find(&access, ATL_POSIX_ACL_MASK);
    if (mask != NULL) /* libarchive has put the owning group's permissions there */
        entry->mode = (entry->mode & ~070U) | mask->permissions << 3;
    if (access.count > 0)
        xattrs[entry->xattr_count++] = atl_posix_acl_encode(&access, ATL_POSIX_ACL_ACCESS, &reader->arena);
    if (defaults.count > 0)
        xattrs[entry->xattr_count++] = atl_posix_acl_encode(&defaults, ATL_POSIX_ACL_DEFAULT, &reader->arena);
    entry->xattrs = xattrs;
}

static uint64_t read_flags(struct archive_entry *from)
{
    unsigned long set = 0;
    unsigned long clear = 0;
    archive_entry_fflags(from, &set, &clear);
    return ((set & FS_IMMUTABLE_FL) != 0 ? ATL_PXAR_IMMUTABLE : 0) |
           ((set & FS_APPEND_FL) != 0 ? ATL_PXAR_APPEND_ONLY : 0);
}

/* --- entries --- */

static bool convert_entry(struct atl_tar_reader *reader, struct archive_entry *from)
{
    struct atl_pxar_entry *entry = &reader->entry;
    const char *path = archive_entry_pathname(from);
    const char *target = archive_entry_hardlink(from);
    atl_arena_reset(&reader->arena);
    *entry = (struct atl_pxar_entry){.path = clean_path(path ?: "", &reader->arena)};
    const bool is_template = reader->options.template_archive != NULL;
    if (path == NULL || !(is_template || atl_pxar_path_is_valid(entry->path)))
        return false;
    if (target != NULL) {
        entry->link = clean_path(target, &reader->arena);
        return is_template || atl_pxar_path_is_valid(entry->link);
    }
    entry->kind = (enum atl_pxar_kind)(archive_entry_filetype(from) >> 12);
    entry->mode = archive_entry_perm(from) & 07777;
    entry->uid = (uint32_t)archive_entry_uid(from);
    entry->gid = (uint32_t)archive_entry_gid(from);
    entry->mtime_s = archive_entry_mtime(from);
    entry->mtime_ns = (uint32_t)archive_entry_mtime_nsec(from);
    entry->size = entry->kind == ATL_PXAR_FILE ? (uint64_t)archive_entry_size(from) : 0;
    entry->link = entry->kind == ATL_PXAR_SYMLINK ? archive_entry_symlink(from) : NULL;
    entry->major = archive_entry_rdevmajor(from);
    entry->minor = archive_entry_rdevminor(from);
    entry->flags = read_flags(from);
    read_attributes(reader, from);
    if (reader->options.references_max > 0 && entry->size >= ATL_FILE_STREAM_PIECE_BYTES &&
        archive_entry_sparse_count(from) == 0) {
        reader->options.references_max--;
        entry->is_reference = true;
        entry->payload_offset = (uint64_t)archive_filter_bytes(reader->in, 0) - ATL_PXAR_HEADER_SIZE;
    }
    return entry->kind != ATL_PXAR_HARDLINK && (entry->kind != ATL_PXAR_SYMLINK || entry->link != NULL);
}

static enum atl_code read_member(struct atl_tar_reader *reader, const struct atl_pxar_entry **ret_entry,
                                 struct atl_error *err)
{
    struct archive_entry *from = NULL;
    if (!reader->is_open && archive_read_open_fd(reader->in, reader->fd, BLOCK_BYTES) != ARCHIVE_OK)
        return fail_damaged(reader, archive_error_string(reader->in), err);
    reader->is_open = true;
    const bool is_template = reader->options.template_archive != NULL;
    const int result = archive_read_next_header(reader->in, &from);
    if (result == ARCHIVE_EOF) {
        /* libarchive accepts an archive that was cut between two members. */
        if (!is_template &&
            archive_filter_bytes(reader->in, 0) - archive_read_header_position(reader->in) < ATL_TAR_BLOCK)
            return fail_damaged(reader, "it ends too early", err);
        *ret_entry = NULL;
        return ATL_OK;
    }
    /* A name that is not ASCII causes a warning, but keeps its bytes. */
    const char *reason = archive_error_string(reader->in);
    const bool is_harmless =
        is_template || (reason != NULL && atl_foreign_says(reason, ATL_LIBARCHIVE_NAME_IS_UNCONVERTED));
    if (result != ARCHIVE_OK && (result != ARCHIVE_WARN || !is_harmless))
        return fail_damaged(reader, reason, err);
    if (!convert_entry(reader, from))
        return fail_damaged(reader, "the name or the type of the file is invalid", err);
    *ret_entry = &reader->entry;
    return ATL_OK;
}

/* If tar gets a folder twice, it stores each file again as a hard link to itself. */
enum atl_code atl_tar_next(struct atl_tar_reader *reader, const struct atl_pxar_entry **ret_entry,
                           struct atl_error *err)
{
    const struct atl_pxar_entry *entry = NULL;
    ATL_TRY(read_member(reader, &entry, err));
    while (entry != NULL && entry->kind == ATL_PXAR_HARDLINK && strcmp(entry->link, entry->path) == 0)
        ATL_TRY(read_member(reader, &entry, err));
    *ret_entry = entry;
    return ATL_OK;
}

enum atl_code atl_tar_read(struct atl_tar_reader *reader, struct atl_tar_block *ret_block,
                           struct atl_error *err)
{
    const void *bytes = NULL;
    size_t size = 0;
    la_int64_t offset = 0;
    const int result = archive_read_data_block(reader->in, &bytes, &size, &offset);
    if (result == ARCHIVE_EOF) {
        *ret_block = (struct atl_tar_block){0};
        return ATL_OK;
    }
    if (result != ARCHIVE_OK || offset < 0)
        return fail_damaged(reader, archive_error_string(reader->in), err);
    *ret_block =
        (struct atl_tar_block){.bytes = size > 0 ? bytes : "", .size = size, .offset = (uint64_t)offset};
    return ATL_OK;
}

enum atl_code atl_tar_extract(struct atl_tar_reader *reader, struct atl_extractor *extractor,
                              const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct atl_tar_block block = {0};
    ATL_TRY(atl_extractor_begin(extractor, entry, err));
    while (entry->size > 0 && !entry->is_reference) {
        ATL_TRY(atl_tar_read(reader, &block, err));
        if (block.bytes == NULL)
            break;
        ATL_TRY(atl_extractor_write(extractor, block.offset, block.bytes, block.size, err));
    }
    return atl_extractor_end(extractor, entry, err);
}

struct atl_tar_reader *atl_tar_reader_new(int fd, const struct atl_tar_options *options)
{
    struct atl_tar_reader *reader = atl_new0(struct atl_tar_reader);
    *reader = (struct atl_tar_reader){.in = options->template_archive,
                                      .is_open = options->template_archive != NULL,
                                      .fd = fd,
                                      .options = *options,
                                      .entry.path = ""};
    /* The first call reads the list of iconv's modules. Later, that path may hold files of the archive. */
    (void)iconv_close(iconv_open("ASCII", "UTF-8"));
    if (options->template_archive != NULL)
        return reader;
    reader->in = archive_read_new();
    atl_assert(reader->in != NULL);
    archive_read_support_format_tar(reader->in);
    if (options->may_be_compressed) {
        archive_read_support_filter_gzip(reader->in);
        archive_read_support_filter_zstd(reader->in);
        archive_read_support_filter_lzop(reader->in);
        archive_read_support_filter_bzip2(reader->in);
    }
    return reader;
}

void atl_tar_reader_free(struct atl_tar_reader **reader)
{
    ATL_FREE_AT_EXIT struct atl_tar_reader *old = ATL_STEAL(*reader);
    if (old == NULL)
        return;
    if (old->options.template_archive == NULL)
        (void)archive_read_free(old->in); /* the callers have reported all errors */
    atl_arena_done(&old->arena);
}
