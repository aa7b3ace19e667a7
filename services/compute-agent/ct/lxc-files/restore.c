/* Writes the files of the stream to the volumes, which are mounted at the root. */
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "backup/extract.h"
#include "ct/lxc-files/in_place.h"
#include "ct/lxc-files/live.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int REPORTS_MAX = 20;

struct locked_file {
    const char *path;
    uint64_t locks;
};

struct restore_op {
    const Atoll__Lxc__V1__FilesSpec *spec;
    struct compute_ct_meter meter;
    uint64_t skipped;
    struct atl_arena *arena;
    struct {
        struct locked_file *items;
        size_t count;
        size_t capacity;
    } locked;
    /* In place: */
    struct atl_key_table taken;
    struct compute_ct_unchecked unchecked;
};

static void on_skipped(const char *reason, void *user)
{
    struct restore_op *op = user;
    if (op->skipped++ < REPORTS_MAX)
        compute_ct_control_send("log %s", reason);
}

static void skip_locks(struct restore_op *op, const char *path, const char *reason)
{
    ATL_FREE_AT_EXIT char *text = atl_format("cannot set the flags of '/%.200s': %s", path, reason);
    on_skipped(text, op);
}

/* True if the path lies in a volume that is a folder of the host. Outer volumes come first in the spec. */
static bool is_in_folder_volume(const Atoll__Lxc__V1__FilesSpec *spec, const char *path)
{
    const Atoll__Lxc__V1__Mount *mount = spec->volume[0]->mount;
    for (size_t i = 1; i < spec->n_volume; i++) {
        const char *rest = atl_text_after(path, spec->volume[i]->path);
        if (rest != NULL && (rest[0] == '/' || rest[0] == '\0'))
            mount = spec->volume[i]->mount;
    }
    return !mount->image && !atl_text_begins(mount->source, "/dev/");
}

static void on_flags(const struct atl_pxar_entry *entry, void *user)
{
    struct restore_op *op = user;
    const uint64_t locks = entry->flags & (ATL_PXAR_IMMUTABLE | ATL_PXAR_APPEND_ONLY);
    if (locks == 0)
        return;
    if (op->spec->live && entry->is_reference)
        skip_locks(op, entry->path, "a live restore still has to fill the file");
    else if (is_in_folder_volume(op->spec, entry->path))
        skip_locks(op, entry->path, "the storage could not delete a folder volume with a locked file");
    else
        ATL_PUSH(op->arena, &op->locked,
                 ((struct locked_file){atl_arena_strdup(op->arena, entry->path), locks}));
}

/* Runs last, because a locked file accepts neither data, nor attributes, nor hard links. */
static void lock_files(struct restore_op *op)
{
    struct open_how how = {.flags = O_RDONLY | O_NONBLOCK | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};
    for (size_t i = 0; i < op->locked.count; i++) {
        const struct locked_file *file = &op->locked.items[i];
        ATL_FREE_AT_EXIT char *path = atl_format("/%s", file->path);
        ATL_CLOSE_AT_EXIT int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
        if (fd < 0 || !compute_ct_set_locks(fd, file->locks))
            skip_locks(op, file->path, strerror(errno));
    }
}

static void on_progress(size_t size, void *user)
{
    compute_ct_meter_add(&((struct restore_op *)user)->meter, size);
}

static enum atl_code extract_tar(int root, const struct atl_extract_options *options,
                                 const struct atl_tar_options *names, struct atl_error *err)
{
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader = atl_tar_reader_new(COMPUTE_CT_STREAM_FD, names);
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor = atl_extractor_new(root, options);
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry != NULL)
        if (strcmp(entry->path, ATL_TAR_CONFIG) != 0 && strcmp(entry->path, ATL_TAR_FIREWALL) != 0)
            code = atl_tar_extract(reader, extractor, entry, err);
    return code == ATL_OK ? atl_extractor_finish(extractor, err) : code;
}

static enum atl_code extract_pxar(int root, const struct atl_extract_options *options, struct atl_error *err)
{
    ATL_FREE_AT_EXIT struct atl_file_stream *stream = atl_file_stream_new(COMPUTE_CT_STREAM_FD);
    const struct atl_pxar_source source = atl_file_stream_source(stream);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = atl_pxar_reader_new(&source, NULL);
    return atl_pxar_extract(reader, root, options, err);
}

static int reuse_file(const struct atl_pxar_entry *entry, int parent_fd, void *user)
{
    struct restore_op *op = user;
    compute_ct_meter_add(&op->meter, 0); /* notices the end of the worker */
    return compute_ct_stash_take(op->spec, entry->path, parent_fd, &op->taken);
}

static bool on_unchecked(const struct atl_pxar_entry *entry, int fd, void *user)
{
    return compute_ct_unchecked_add(&((struct restore_op *)user)->unchecked, entry, fd);
}

static enum atl_code extract_in_place(int root, struct atl_extract_options options, struct atl_error *err)
{
    struct restore_op *op = options.user;
    options.ignore_errors = false; /* a skipped file could keep its old content */
    options.reuse_file = reuse_file;
    options.on_reference = on_unchecked;
    enum atl_code code = extract_pxar(root, &options, err);
    if (code == ATL_OK)
        code = compute_ct_stash_remove(op->spec, err);
    if (code == ATL_OK)
        code = compute_ct_unchecked_correct(&op->unchecked, &op->meter, err);
    atl_key_table_done(&op->taken);
    atl_arena_done(&op->unchecked.arena);
    return code;
}

enum atl_code compute_ct_files_restore(const Atoll__Lxc__V1__FilesSpec *spec,
                                       const struct atl_tar_options *names, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct restore_op op = {
        .spec = spec, .meter = {.label = "restoring", .limit_kib_s = spec->limit_kib_s}, .arena = &arena};
    const struct atl_extract_options options = {
        .ignore_errors = spec->ignore_errors,
        .advice_if_full = "free space on the storage, or give larger volumes with rootfs and mpN",
        .on_skipped = on_skipped,
        .on_flags = on_flags,
        .on_progress = on_progress,
        .on_reference = spec->live ? compute_ct_defer_file : NULL,
        .user = &op};
    ATL_CLOSE_AT_EXIT int root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (spec->in_place)
        ATL_TRY(extract_in_place(root, options, err));
    else if (spec->pxar)
        ATL_TRY(extract_pxar(root, &options, err));
    else
        ATL_TRY(extract_tar(root, &options, names, err));
    char rest[4096];
    while (!spec->live && atl_read_all(COMPUTE_CT_STREAM_FD, rest, sizeof rest) > 0) {
        /* The decompressor verifies its checksum at the end. */
    }
    lock_files(&op);
    if (op.skipped > 0)
        compute_ct_control_send("warn %" PRIu64 " files or attributes could not be restored", op.skipped);
    if (spec->live)
        return ATL_OK;
    compute_ct_control_send("log restored %" PRIu64 " bytes", op.meter.moved_bytes);
    return compute_ct_files_sync(spec, "", err);
}
