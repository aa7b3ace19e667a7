/* Places the scratch files of a VM's backup, and removes the scratch volumes of an operation. */
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "io/fs.h"

void compute_vm_note_scratch(struct compute_vm_task *worker, const char *name)
{
    if (name == NULL)
        return;
    const char *text =
        atl_arena_format(&worker->arena, "%s\n%s", name,
                         compute_vm_read_note(worker, "scratch")); /* a file goes before its volume */
    (void)compute_vm_write_note(worker, "scratch", text, NULL); /* storage-agent also removes the volumes */
}

void compute_vm_free_scratch(struct compute_vm_task *worker)
{
    for (const char **name =
             compute_guest_split_lines(compute_vm_read_note(worker, "scratch"), &worker->arena);
         *name != NULL; name++) {
        if ((*name)[0] == '/')
            (void)unlink(*name); /* the file is usually unlinked already */
        else
            compute_scratch_free_volume(&worker->guest, *name);
    }
}

/* QEMU keeps a descriptor for as long as its guest is paused, so no storage could remove that volume. */
static enum atl_code choose_place(struct compute_vm_task *worker, struct compute_vm_source *source,
                                  bool is_paused, struct atl_error *err)
{
    struct compute_scratch *scratch = atl_arena_new(&worker->arena, struct compute_scratch);
    const char *fleecing = is_paused ? NULL : worker->spec->backup->fleecing_storage;
    *scratch = (struct compute_scratch){
        .guest = &worker->guest, .storage = fleecing, .is_chosen = fleecing != NULL, .folder_fd = -1};
    source->scratch = scratch;
    if (fleecing != NULL)
        return ATL_OK;
    if (source->is_local) {
        scratch->path = atl_arena_strndup(&worker->arena, source->path,
                                          (size_t)(strrchr(source->path, '/') - source->path));
        return ATL_OK;
    }
    if (!is_paused)
        ATL_TRY(compute_scratch_find_storage(&worker->guest, source->disk->volid, &scratch->storage, err));
    if (scratch->storage == NULL)
        compute_scratch_log_root_disk(&worker->guest, source->disk->name,
                                      is_paused ? "the VM is paused and writes nothing"
                                                : "the disk is not on a thin storage; set `fleecing`");
    return ATL_OK;
}

/* The later sources on the same storage share the space of the first. */
static enum atl_code open_space(struct compute_vm_task *worker, struct compute_vm_source *first,
                                const struct compute_vm_source *end, struct atl_error *err)
{
    struct compute_scratch *scratch = first->scratch;
    uint64_t bytes = first->image->size_bytes;
    for (struct compute_vm_source *at = first + 1; scratch->storage != NULL && at < end; at++) {
        if (at->scratch == NULL || at->scratch->storage == NULL ||
            strcmp(at->scratch->storage, scratch->storage) != 0)
            continue;
        at->scratch = scratch;
        bytes += at->image->size_bytes;
    }
    const enum atl_code code = compute_scratch_open(scratch, bytes, err);
    compute_vm_note_scratch(worker, scratch->volid);
    return code;
}

enum atl_code compute_vm_open_scratch(struct compute_vm_task *worker, struct compute_vm_source *sources,
                                      size_t count, bool is_paused, struct atl_error *err)
{
    const struct compute_vm_source *end = sources + count;
    for (struct compute_vm_source *at = sources; at < end; at++)
        if (at->disk->drive != NULL && !at->disk->drive->ro)
            ATL_TRY(choose_place(worker, at, is_paused, err));
    for (struct compute_vm_source *at = sources; at < end; at++) {
        if (at->scratch == NULL)
            continue;
        if (at->scratch->folder_fd < 0)
            ATL_TRY(open_space(worker, at, end, err));
        ATL_TRY(compute_scratch_create_file(at->scratch, at->image->size_bytes, &at->scratch_fd, err));
    }
    return ATL_OK;
}

enum atl_code compute_vm_check_scratch(const struct compute_vm_source *source, struct atl_error *err)
{
    struct statvfs space;
    struct stat about;
    if (source->scratch_fd < 0 || fstatvfs(source->scratch_fd, &space) != 0 ||
        fstat(source->scratch_fd, &about) != 0 || about.st_blocks == 0)
        return ATL_OK;
    if (compute_scratch_room((uint64_t)space.f_bavail * space.f_frsize,
                             (uint64_t)space.f_blocks * space.f_frsize) > 0 &&
        !compute_scratch_fills_storage(source->scratch))
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL,
                    "the scratch space is full; free space for %s, or choose a fleecing storage",
                    source->disk->name);
}

/* A full storage pauses the guest, and QEMU then keeps the file open. So this frees its blocks. */
void compute_vm_close_scratch(struct compute_vm_source *source)
{
    if (source->scratch_fd >= 0)
        (void)!ftruncate(source->scratch_fd, 0);
    atl_close_ptr(&source->scratch_fd);
    if (source->scratch == NULL)
        return;
    atl_close_ptr(&source->scratch->folder_fd);
    source->scratch->folder_fd = -1;
}
