/* Finds and opens the layers of a volume; see chain.h. */
#include "drivers/chain.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/dir.h"
#include "pure/base/array.h"
#include "pure/codec/json_write.h"
#include "tools/run.h"
#include "tools/zeros.h"

constexpr int HEAD_BYTES = 4096;

static int by_number(const void *a, const void *b)
{
    const uint32_t left = ((const struct chain_link *)a)->layer.number;
    const uint32_t right = ((const struct chain_link *)b)->layer.number;
    return ATL_COMPARE(left, right);
}

static enum atl_code find_files(struct chain *chain, const struct storage_volume *volume,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    size_t capacity = 0;
    ATL_TRY(dir_open_parent(chain->storage, volume, false, &folder, err));
    DIR *stream = files_stream(folder);
    if (stream == NULL)
        return files_fail(err, "cannot read the folder of", volume->name);
    const struct dirent *entry = NULL;
    for (errno = 0; (entry = readdir(stream)) != NULL; errno = 0) {
        struct chain_link link = {.fd = -1};
        struct stat st;
        if (!storage_layer_read(volume, entry->d_name, &link.layer))
            continue;
        const bool is_found = files_stat(folder, entry->d_name, &st) == 0;
        if (!is_found && errno != ENOENT)
            break;
        if (!is_found || !S_ISREG(st.st_mode) || dir_is_placeholder(folder, entry->d_name, &st))
            continue;
        link.info.used_bytes = (uint64_t)st.st_blocks * 512;
        ATL_APPEND(&chain->arena, chain->links, chain->count, &capacity, link);
    }
    const int reason = errno; /* a layer that is missed would make an old state the current one */
    (void)closedir(stream);
    if (reason != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the folder of '%s': %s", volume->name,
                        strerror(reason));
    return ATL_OK;
}

static enum atl_code find_devices(struct chain *chain, const struct storage_volume *volume,
                                  struct atl_error *err)
{
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &chain->arena};
    size_t capacity = 0;
    ATL_TRY(storage_worker_call(chain->storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const Atoll__Storage__V1__WorkerVolume *found = call.reply->volumes[i];
        struct chain_link link = {.fd = -1, .info = {.size_bytes = found->size_bytes, .ctime = found->ctime}};
        if (found->name == NULL || !storage_layer_read(volume, found->name, &link.layer))
            continue;
        link.info.used_bytes = found->used_bytes;
        ATL_APPEND(&chain->arena, chain->links, chain->count, &capacity, link);
    }
    return ATL_OK;
}

enum atl_code chain_read(const struct storage_definition *storage, const struct storage_volume *volume,
                         struct chain *chain, struct atl_error *err)
{
    chain->storage = storage;
    chain->has_files = !volume->is_plain;
    ATL_TRY((chain->has_files ? find_files : find_devices)(chain, volume, err));
    if (chain->count > 1)
        qsort(chain->links, chain->count, sizeof *chain->links, by_number);
    if (chain->count == 0 || chain->links[0].layer.number != 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s:%s' does not exist", storage->id, volume->file);
    if (chain->count > STORAGE_LAYERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "'%s' has too many layers", volume->file);
    return ATL_OK;
}

void chain_done(struct chain *chain)
{
    for (size_t i = 0; i < chain->count; i++)
        storage_close_fd(&chain->links[i].fd);
    atl_arena_done(&chain->arena);
}

size_t chain_find(const struct chain *chain, const char *snapshot)
{
    size_t at = chain->count - 1;
    while (at > 0 && strcmp(chain->links[at].layer.snapshot, snapshot) != 0)
        at--;
    return at;
}

size_t chain_top(const struct chain *chain, size_t count)
{
    size_t at = count - 1;
    while (at > 0 && !chain->links[at].is_used)
        at--;
    return at;
}

static enum atl_code open_file(struct chain *chain, struct chain_link *link, int access,
                               struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    const struct storage_volume *file = &link->layer.device;
    ATL_TRY(dir_open_parent(chain->storage, file, false, &folder, err));
    link->path = storage_volume_path(chain->storage, file, &chain->arena);
    link->fd = files_openat(folder, file->file, access | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    return link->fd >= 0 ? ATL_OK : files_fail(err, "cannot open", file->file);
}

static enum atl_code open_layer(struct chain *chain, struct chain_link *link, int access,
                                struct atl_error *err)
{
    const struct storage_hold hold = {.is_brief = true};
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    storage_close_fd(&link->fd);
    if (chain->has_files)
        return open_file(chain, link, access, err);
    ATL_TRY(storage_holders_add(chain->storage, &link->layer.device, &hold, &chain->arena, &reply, err));
    link->path = reply->path;
    link->fd = files_open(link->path, access | O_CLOEXEC);
    if (link->fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", link->path, strerror(errno));
    return ATL_OK;
}

/* QEMU or another node may have written the header of a device past the page cache. */
static enum atl_code open_link(struct chain *chain, struct chain_link *link, uint8_t *head,
                               struct atl_error *err)
{
    ATL_TRY(open_layer(chain, link, O_RDONLY, err));
    ATL_CLOSE_AT_EXIT int direct =
        chain->has_files ? -1 : files_open(link->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    if (pread(direct >= 0 ? direct : link->fd, head, HEAD_BYTES, 0) != HEAD_BYTES)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", link->path, strerror(errno));
    return ATL_OK;
}

/* A header may name only a lower layer of the same volume, because QEMU would open any file. The dir driver
 * checks the base of a linked clone. */
static enum atl_code follow_backing(const struct chain *chain, const struct storage_image *image, size_t *at,
                                    struct atl_error *err)
{
    const char *name = chain->links[*at].layer.device.file;
    if (*at == 0 && (chain->has_files || !image->has_external_files))
        return ATL_OK;
    while (*at > 0)
        if (strcmp(chain->links[--*at].layer.device.file, image->backing) == 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the backing file '%s' of '%s' is not a layer that Atoll has made", image->backing, name);
}

enum atl_code chain_open(struct chain *chain, size_t count, bool only_top, struct atl_error *err)
{
    alignas(HEAD_BYTES) uint8_t head[HEAD_BYTES];
    bool has_top = false;
    for (size_t at = count - 1;;) {
        struct chain_link *link = &chain->links[at];
        struct storage_image image = {0};
        struct atl_error cause = {0};
        ATL_TRY(open_link(chain, link, head, err));
        if (!has_top && at > 0 && storage_is_zeros(head, sizeof head)) {
            storage_close_fd(&chain->links[at--].fd);
            continue;
        }
        if (storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &cause) != ATL_OK)
            return atl_fail(err, ATL_E_IO, NULL, "'%s': %s", link->layer.device.file, cause.text);
        has_top = link->is_used = true;
        link->image_bytes = image.size_bytes;
        if (only_top)
            return ATL_OK;
        ATL_TRY(follow_backing(chain, &image, &at, err));
        if (link == chain->links)
            return ATL_OK;
    }
}

enum atl_code chain_evict(struct chain *chain, struct atl_error *err)
{
    for (size_t i = 0; i < chain->count; i++) {
        storage_close_fd(&chain->links[i].fd);
        if (!chain->has_files)
            ATL_TRY(storage_holders_evict(chain->storage, &chain->links[i].layer.device, NULL, err));
    }
    return ATL_OK;
}

enum atl_code chain_make_writable(struct chain *chain, struct chain_link *link, struct atl_error *err)
{
    return open_layer(chain, link, O_RDWR, err);
}

enum atl_code chain_prepare_layers(struct chain *chain, struct storage_preparation *preparation,
                                   struct atl_error *err)
{
    struct atl_arena *arena = preparation->arena;
    const struct storage_hold hold = {.pid = preparation->holder_pid};
    if (preparation->snapshot != NULL)
        return atl_fail(err, ATL_E_INVALID, "snapshot", "a snapshot of '%s' is not a volume of its own",
                        chain->links[0].layer.device.name);
    enum atl_code code = chain_open(chain, chain->count, false, err);
    preparation->layers = atl_arena_array(arena, Atoll__Storage__V1__VolumeLayer *, chain->count + 1);
    for (size_t i = 0; code == ATL_OK && i < chain->count; i++) {
        const struct chain_link *link = &chain->links[i];
        if (!link->is_used)
            continue;
        auto layer = pb_storage_volume_layer_new(arena);
        pb_storage_volume_layer_copy_path(layer, arena, link->path);
        pb_storage_volume_layer_copy_snapshot(layer, arena, i > 0 ? link->layer.snapshot : NULL);
        preparation->layers[preparation->layer_count++] = layer;
        preparation->path = layer->path;
        if (!chain->has_files)
            code = storage_holders_keep(&link->layer.device, &hold, err);
    }
    return code;
}

enum atl_code chain_open_layers(struct chain *chain, const char *snapshot, struct storage_source *source,
                                struct atl_error *err)
{
    const char *name = chain->links[0].layer.device.name;
    const size_t count = snapshot != NULL ? chain_find(chain, snapshot) : chain->count;
    if (count == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' has no snapshot '%s'", name, snapshot);
    ATL_TRY(chain_open(chain, count, false, err));
    const size_t top = chain_top(chain, count);
    if (top > 0 && source->lower_fds == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' has snapshots; clone the VM, or delete them first",
                        name);
    for (size_t i = 0; i < top; i++)
        if (chain->links[i].is_used)
            source->lower_fds[source->lower_count++] = ATL_STEAL_FD(chain->links[i].fd);
    source->fd = ATL_STEAL_FD(chain->links[top].fd);
    source->image_bytes = chain->links[top].image_bytes;
    return ATL_OK;
}

enum atl_code chain_format(int fd, uint64_t size_bytes, const char *backing, struct atl_error *err)
{
    const struct atl_qemu_img job = {.command = ATL_IMG_CREATE,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .size_bytes = size_bytes,
                                     .backing = backing,
                                     .backing_format = backing != NULL ? "qcow2" : NULL,
                                     .trusts_backing = backing != NULL};
    const struct storage_run run = {.qemu_img = &job, .fds = &fd, .fd_count = 1};
    ATL_TRY(storage_run(&run, err));
    if (fsync(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the image: %s", strerror(errno));
    return ATL_OK;
}

enum atl_code chain_run(struct chain *chain, size_t top, struct atl_qemu_img job, atomic_uint *progress,
                        struct atl_error *err)
{
    const char *image = "null";
    int fds[STORAGE_LAYERS_MAX + 1];
    unsigned int count = 0;
    /* Without the base, a merge would drop the zeros that hide its data. */
    ATL_CLEANUP(storage_source_close) struct storage_source lowest = {.fd = -1, .base_fd = -1};
    if (chain->has_files)
        ATL_TRY(dir_open_source(chain->storage, &chain->links[0].layer.device, NULL, &lowest, err));
    if (lowest.base_fd >= 0) {
        image = storage_image_options(lowest.base_format, 3, "", &chain->arena);
        fds[count++] = lowest.base_fd;
    }
    for (size_t i = 0; i <= top; i++) {
        if (!chain->links[i].is_used)
            continue;
        image = atl_json_format(&chain->arena,
                                "{'driver':'qcow2','file':{'filename':'/proc/self/fd/%u'},'backing':%s}",
                                3 + count, image);
        fds[count++] = chain->links[i].fd;
    }

    job.image = atl_arena_format(&chain->arena, "json:%s", image);
    return storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = count, .progress = progress},
        err);
}
