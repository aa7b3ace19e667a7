/* Writes the entries of a tar archive to the root folder. */
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/lxc-unpack/unpack.h"
#include "io/wait.h"

enum {
    ENTRIES_MAX = 10000000,
    TEMPLATE_FD = 4 /* keep_fd of compute_ct_sandbox_run() */,
    OPEN_FOLDERS_MAX = 32
};

struct archive *compute_ct_archive_new(void)
{
    struct archive *in = archive_read_new();
    atl_assert(in != NULL);
    archive_read_support_format_tar(in);
    archive_read_support_filter_gzip(in); /* built-in filters: no program is run */
    archive_read_support_filter_xz(in);
    archive_read_support_filter_zstd(in);
    archive_read_support_filter_bzip2(in);
    archive_read_support_filter_none(in);
    return in;
}

void compute_ct_archive_free(struct archive **archive)
{
    if (*archive != NULL)
        (void)archive_free(*archive); /* the callers have reported all errors */
    *archive = NULL;
}

struct archive *compute_ct_template_open(struct atl_error *err)
{
    struct archive *in = compute_ct_archive_new();
    (void)lseek(TEMPLATE_FD, 0, SEEK_SET); /* a regular file */
    if (archive_read_open_fd(in, TEMPLATE_FD, COMPUTE_CT_BLOCK_BYTES) == ARCHIVE_OK)
        return in;
    (void)atl_fail(err, ATL_E_INVALID, "ostemplate", "the template is not a readable archive: %s",
                   archive_error_string(in));
    compute_ct_archive_free(&in);
    return NULL;
}

const char *compute_ct_entry_name(struct archive_entry *entry)
{
    const char *name = archive_entry_pathname(entry);
    while (name != NULL && (name[0] == '/' || strncmp(name, "./", 2) == 0))
        name++;
    return name != NULL ? name : "";
}

static int remove_one(const char *path, const struct stat *info, int type, struct FTW *position)
{
    (void)info;
    (void)type;
    (void)position;
    (void)remove(path); /* a file that is in the way fails the write that follows */
    return 0;
}

void compute_ct_remove_tree(const char *path)
{
    (void)nftw(path, remove_one, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS); /* may not exist */
}

/* Sleeps until the bytes written so far are within the bandwidth limit. */
static void limit_bandwidth(struct compute_ct_unpack *unpack, size_t size)
{
    if (unpack->spec->limit_kib_s == 0)
        return;
    if (unpack->started == 0)
        unpack->started = atl_clock_monotonic();
    unpack->written_bytes += size;
    double seconds = (double)unpack->written_bytes / 1024 / (double)unpack->spec->limit_kib_s;
    atl_ns due = unpack->started + (atl_ns)(seconds * (double)ATL_SECOND);
    (void)atl_wait_sleep(due - atl_clock_monotonic(), NULL);
}

static bool is_full(int why)
{
    return why == ENOSPC || why == EDQUOT || why == EFBIG;
}

/* Adds the errno text, because libarchive often reports only "Can't create". */
static enum atl_code fail_write(struct archive *out, const char *what, const char *name,
                                struct atl_error *err)
{
    int why = archive_errno(out);
    const char *text = archive_error_string(out);
    const char *reason = why > 0 ? strerror(why) : "";
    bool has_reason = text != NULL && (reason[0] == '\0' || strstr(text, reason) != NULL);
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s '%.200s': %s%s%s%s", what, name, text != NULL ? text : "",
                    has_reason ? "" : ": ", has_reason ? "" : reason,
                    is_full(why) ? "; the volume or its storage is too small for the template" : "");
}

static enum atl_code copy_data(struct compute_ct_unpack *unpack, struct archive *in, struct archive *out,
                               const char *name, struct atl_error *err)
{
    const void *block = NULL;
    size_t size = 0;
    la_int64_t offset = 0;
    for (;;) {
        int got = archive_read_data_block(in, &block, &size, &offset);
        if (got == ARCHIVE_EOF)
            return ATL_OK;
        if (got < ARCHIVE_WARN)
            return atl_fail(err, ATL_E_INVALID, "ostemplate", "the template is damaged at '%.200s': %s", name,
                            archive_error_string(in));
        if (archive_write_data_block(out, block, size, offset) < ARCHIVE_OK) /* it warns of a failed write */
            return fail_write(out, "write", name, err);
        limit_bandwidth(unpack, size);
    }
}

/* Devices come from the host when the container starts, so those of the archive are left out. */
static bool should_extract(struct archive_entry *entry)
{
    mode_t type = archive_entry_filetype(entry);
    const char *name = archive_entry_pathname(entry);
    if (name == NULL || (archive_entry_hardlink(entry) == NULL && (type == AE_IFCHR || type == AE_IFBLK)))
        return false;
    while (strncmp(name, "./", 2) == 0)
        name += 2;
    return strncmp(name, "dev/", 4) != 0 || name[4] == '\0';
}

/* Prepares an entry of an image's layer. Returns false for a whiteout, which image.c has applied. */
static bool prepare_layer_entry(struct archive_entry *entry)
{
    ATL_FREE_AT_EXIT char *name = atl_strdup(compute_ct_entry_name(entry));
    struct stat info;
    if (strncmp(name, ".wh.", 4) == 0 || strstr(name, "/.wh.") != NULL)
        return false;
    for (size_t length = strlen(name); length > 0 && name[length - 1] == '/'; length--)
        name[length - 1] = '\0'; /* lstat() would follow a link */
    bool is_folder = archive_entry_filetype(entry) == AE_IFDIR;
    if (lstat(name, &info) == 0 && S_ISDIR(info.st_mode) != is_folder)
        compute_ct_remove_tree(name);
    return true;
}

/* A warning means that an attribute is lost. Templates have some that a container cannot hold. */
static bool has_failed(struct archive *out, int result)
{
    const int why = archive_errno(out);
    return result < ARCHIVE_WARN || (result == ARCHIVE_WARN && (is_full(why) || why == EIO));
}

static enum atl_code copy_entry(struct compute_ct_unpack *unpack, struct archive *in, struct archive *out,
                                struct archive_entry *entry, struct atl_error *err)
{
    const char *name = archive_entry_pathname(entry);
    int got = archive_write_header(out, entry);
    if (has_failed(out, got))
        return fail_write(out, "create", name, err);
    enum atl_code code = ATL_OK;
    if (!archive_entry_size_is_set(entry) || archive_entry_size(entry) > 0)
        code = copy_data(unpack, in, out, name, err);
    if (code == ATL_OK && has_failed(out, archive_write_finish_entry(out)))
        code = fail_write(out, "finish", name, err);
    return code;
}

enum atl_code compute_ct_extract(struct compute_ct_unpack *unpack, struct archive *in, struct atl_error *err)
{
    struct archive_entry *entry = NULL;
    COMPUTE_CT_ARCHIVE_AT_EXIT struct archive *out = archive_write_disk_new();
    atl_assert(out != NULL);
    archive_write_disk_set_options(out, ARCHIVE_EXTRACT_OWNER | ARCHIVE_EXTRACT_PERM | ARCHIVE_EXTRACT_TIME |
                                            ARCHIVE_EXTRACT_XATTR | ARCHIVE_EXTRACT_ACL |
                                            ARCHIVE_EXTRACT_SECURE_NODOTDOT | ARCHIVE_EXTRACT_SPARSE);
    for (;;) {
        int got = archive_read_next_header(in, &entry);
        if (got == ARCHIVE_EOF)
            break;
        if (got < ARCHIVE_WARN)
            return atl_fail(err, ATL_E_INVALID, "ostemplate", "the template is damaged: %s",
                            archive_error_string(in));
        if (++unpack->entries > ENTRIES_MAX)
            return atl_fail(err, ATL_E_LIMIT, "ostemplate", "the template holds more than %d files",
                            ENTRIES_MAX);
        if (!should_extract(entry) || (unpack->is_layer && !prepare_layer_entry(entry)))
            continue;
        enum atl_code code = copy_entry(unpack, in, out, entry, err);
        bool is_ignored = code == ATL_E_IO && unpack->spec->ignore_errors && !is_full(archive_errno(out));
        if (is_ignored)
            unpack->skipped++;
        else if (code != ATL_OK)
            return code;
    }
    int closed = archive_write_close(out);
    if (closed != ARCHIVE_OK && is_full(archive_errno(out)))
        return fail_write(out, "finish", "/", err);
    if (closed != ARCHIVE_OK)
        (void)fprintf(stderr, "<4>%s\n", archive_error_string(out));
    return ATL_OK;
}
