/* Writes the entries of a tar archive to the root folder. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/tar_reader.h"
#include "ct/lxc-unpack/unpack.h"
#include "io/fs.h"
#include "io/wait.h"
#include "io/write_behind.h"
#include "pure/base/text.h"

constexpr int ENTRIES_MAX = 10000000;
constexpr int TEMPLATE_FD = 4; /* keep_fd of compute_ct_sandbox_run() */
constexpr int OPEN_FOLDERS_MAX = 32;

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
    while (name != NULL && (name[0] == '/' || atl_text_begins(name, "./")))
        name++;
    return name ?: "";
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    (void)remove(path); /* a file that is in the way fails the write that follows */
    return 0;
}

void compute_ct_remove_tree(const char *path)
{
    (void)nftw(path, remove_one, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS); /* may not exist */
}

/* Sleeps until the bytes written so far are within the bandwidth limit. */
static void limit_bandwidth(size_t size, void *user)
{
    struct compute_ct_unpack *unpack = user;
    if (unpack->spec->limit_kib_s == 0)
        return;
    if (unpack->started == 0)
        unpack->started = atl_clock_monotonic();
    unpack->written_bytes += size;
    double seconds = (double)unpack->written_bytes / 1024 / (double)unpack->spec->limit_kib_s;
    atl_ns due = unpack->started + (atl_ns)(seconds * (double)ATL_SECOND);
    (void)atl_wait_sleep(due - atl_clock_monotonic(), NULL);
}

/* Devices come from the host when the container starts, so those of the archive are left out. */
static bool should_extract(const struct atl_pxar_entry *entry)
{
    return entry->kind != ATL_PXAR_CHARACTER && entry->kind != ATL_PXAR_BLOCK &&
           !atl_text_begins(entry->path, "dev/");
}

/* Prepares an entry of an image's layer. Returns false for a whiteout, which image.c has applied. */
static bool prepare_layer_entry(const struct atl_pxar_entry *entry)
{
    struct stat info;
    if (atl_text_begins(entry->path, ".wh.") || strstr(entry->path, "/.wh.") != NULL)
        return false;
    if (lstat(entry->path, &info) == 0 && S_ISDIR(info.st_mode) != (entry->kind == ATL_PXAR_FOLDER))
        compute_ct_remove_tree(entry->path);
    return true;
}

static enum atl_code extract_entries(struct compute_ct_unpack *unpack, struct atl_tar_reader *reader,
                                     struct atl_extractor *extractor, struct atl_error *err)
{
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while ((code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry != NULL) {
        if (++unpack->entries > ENTRIES_MAX)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the template holds more than %d files", ENTRIES_MAX);
        if (!should_extract(entry) || (unpack->is_layer && !prepare_layer_entry(entry)))
            continue;
        code = atl_tar_extract(reader, extractor, entry, err);
        if (code == ATL_OK)
            continue;
        const bool is_damaged = code != ATL_E_IO && atl_pxar_path_is_valid(entry->path) && entry->size > 0;
        if (!unpack->spec->ignore_errors || is_damaged || atl_extractor_is_full(extractor))
            return code;
        unpack->skipped++;
    }
    return code == ATL_OK ? atl_extractor_finish(extractor, err) : code;
}

enum atl_code compute_ct_extract(struct compute_ct_unpack *unpack, struct archive *in, struct atl_error *err)
{
    const struct atl_extract_options options = {
        .is_template = true, .on_progress = limit_bandwidth, .user = unpack};
    struct atl_error error = {0};
    ATL_CLOSE_AT_EXIT int root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader =
        atl_tar_reader_new(-1, &(struct atl_tar_options){.template_archive = in});
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor = atl_extractor_new(root, &options);
    struct atl_write_behind behind;
    atl_write_behind_start(&behind, root);
    const enum atl_code code = extract_entries(unpack, reader, extractor, &error);
    const int sync_error = atl_write_behind_stop(&behind);
    if (code == ATL_OK)
        return sync_error == 0
                   ? ATL_OK
                   : atl_fail(err, ATL_E_IO, NULL, "cannot sync the volume: %s", strerror(sync_error));
    return atl_fail(
        err, code, code == ATL_E_IO ? NULL : "ostemplate", "%s%s", error.text,
        atl_extractor_is_full(extractor) ? "; the volume or its storage is too small for the template" : "");
}
