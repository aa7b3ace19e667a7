/*
 * The dir driver: copies a linked clone with its snapshots into an image that needs no base.
 *
 * qemu-img copies only one state of an image. So the result takes the states in turn, oldest first, and gets
 * a snapshot after each. Only the differences are written, so the snapshots share their common data.
 */
#include "drivers/dir.h"

#include <unistd.h>

#include "pure/codec/json_write.h"
#include "tools/run.h"

struct flatten_op {
    const struct storage_definition *storage;
    const struct storage_folder_copy *control;
    struct storage_source source;
    struct storage_slot *result;
    struct storage_slot state;   /* one whole state */
    struct storage_slot changes; /* from the result to that state */
    struct atl_arena arena;
};

static void flatten_done(struct flatten_op *op)
{
    storage_close_fd(&op->source.fd);
    storage_close_fd(&op->source.base_fd);
    dir_discard(op->storage, &op->state);
    dir_discard(op->storage, &op->changes);
    atl_arena_done(&op->arena);
}

/* snapshot: NULL for the current state. */
static enum atl_code convert_state(struct flatten_op *op, const char *snapshot, int to, struct atl_error *err)
{
    const char *image =
        atl_json_format(&op->arena,
                        "json:{'driver':'qcow2','file':{'driver':'file','filename':'/proc/self/fd/3'},"
                        "'backing':{'driver':'%s','file':{'driver':'file','filename':'/proc/self/fd/5'}}}",
                        storage_format_to_text(op->source.base_format));
    const struct atl_qemu_img job = {.command = ATL_IMG_CONVERT,
                                     .image = image,
                                     .name = snapshot,
                                     .target = "/proc/self/fd/4",
                                     .target_format = "qcow2"};
    const int fds[] = {op->source.fd, to, op->source.base_fd};
    return storage_run(
        &(const struct storage_run){
            .qemu_img = &job, .fds = fds, .fd_count = ATL_COUNT(fds), .cancel = op->control->cancel},
        err);
}

/* Descriptor 3 is the image of the changes, 4 the state and 5 the result. */
static enum atl_code run_qemu_img(const struct flatten_op *op, const struct atl_qemu_img *job,
                                  struct atl_error *err)
{
    const int fds[] = {op->changes.fd, op->state.fd, op->result->fd};
    return storage_run(
        &(const struct storage_run){
            .qemu_img = job, .fds = fds, .fd_count = ATL_COUNT(fds), .cancel = op->control->cancel},
        err);
}

/* An empty image above the state keeps its content when it gets the result as its base. */
static enum atl_code apply_state(struct flatten_op *op, const char *snapshot, struct atl_error *err)
{
    struct storage_image state = {0};
    ATL_TRY(convert_state(op, snapshot, op->state.fd, err));
    ATL_TRY(storage_read_image(op->state.fd, STORAGE_QCOW2, &state, err));

    /* A rollback may have led back to a smaller size. */
    const struct atl_qemu_img steps[] = {
        {ATL_IMG_RESIZE, "/proc/self/fd/5", "qcow2", .size_bytes = state.size_bytes, .may_shrink = true},
        {ATL_IMG_CREATE, "/proc/self/fd/3", "qcow2", .backing = "/proc/self/fd/4", .backing_format = "qcow2"},
        {ATL_IMG_REBASE, "/proc/self/fd/3", "qcow2", .backing = "/proc/self/fd/5", .backing_format = "qcow2"},
        {ATL_IMG_COMMIT, "/proc/self/fd/3", .format = "qcow2"},
    };
    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        ATL_TRY(run_qemu_img(op, &steps[i], err));
    return ATL_OK;
}

static enum atl_code copy_states(struct flatten_op *op, struct atl_error *err)
{
    const char *const *names = dir_internal_snapshots(op->source.fd, &op->arena);
    ATL_TRY(convert_state(op, names[0], op->result->fd, err));
    for (const char *const *name = names; *name != NULL; name++) {
        const struct atl_qemu_img job = {
            .command = ATL_IMG_CREATE_SNAPSHOT, .image = "/proc/self/fd/5", .name = *name};
        ATL_TRY(run_qemu_img(op, &job, err));
        ATL_TRY(apply_state(op, name[1], err));
    }
    return ATL_OK;
}

enum atl_code dir_flatten(const struct storage_definition *storage, const struct storage_volume *volume,
                          const struct storage_folder_copy *control, struct storage_slot *ret_slot,
                          struct atl_error *err)
{
    ATL_CLEANUP(flatten_done)
    struct flatten_op op = {.storage = storage,
                            .control = control,
                            .source = {.fd = -1, .base_fd = -1},
                            .result = ret_slot,
                            .state = {.fd = -1},
                            .changes = {.fd = -1}};
    ATL_TRY(dir_open_source(storage, volume, NULL, &op.source, err));
    if (op.source.base_fd < 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a linked clone", volume->name);
    const uint64_t bytes =
        storage_folder_copy_measure(op.source.fd) + storage_folder_copy_measure(op.source.base_fd);
    const bool has_snapshots = dir_internal_snapshots(op.source.fd, &op.arena)[0] != NULL;
    ATL_TRY(dir_check_space(storage, has_snapshots ? 2 * bytes : bytes, err));
    struct storage_slot *const slots[] = {&op.state, &op.changes, ret_slot};
    for (size_t i = 0; i < ATL_COUNT(slots); i++)
        ATL_TRY(dir_receive(storage, slots[i], err));
    return copy_states(&op, err);
}
