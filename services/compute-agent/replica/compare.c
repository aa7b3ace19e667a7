/* Replication: finds the blocks of a raw volume that differ from its replica, and stages them. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/digest.msg.h"
#include "io/fs.h"
#include "replica/replica.h"

constexpr int BLOCKS_MAX = 1 << 20;
constexpr int RANGE_BYTES = 256 << 20;
constexpr int CLUSTER = COMPUTE_REPLICA_CLUSTER_BYTES;

static enum atl_code read_digests(struct compute_replica_comparison *comparison, struct atl_error *err)
{
    const struct compute_replica_sync *sync = comparison->sync;
    const size_t step = RANGE_BYTES / comparison->block_bytes;
    auto request = pb_storage_read_digests_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_ReplicaDigests_Read, .input = &request.base, .node = sync->target};
    request.volid = comparison->disk->volid;
    request.generation = comparison->disk->known->generation;
    request.block_bytes = (uint32_t)comparison->block_bytes;
    for (size_t first = 0; first < comparison->block_count; first += step) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const ProtobufCMessage *output = NULL;
        const size_t left = comparison->block_count - first;
        request.first = (uint32_t)first;
        request.count = (uint32_t)(left < step ? left : step);
        ATL_TRY(atl_task_call_at(sync->guest->task, &call, &arena, &output, err));
        const ProtobufCBinaryData digests = ((const Atoll__Storage__V1__ReadDigestsReply *)output)->digests;
        if (digests.len != request.count * sizeof *comparison->digests)
            return atl_fail(err, ATL_E_INTERNAL, NULL, "the answer has the wrong size");
        memcpy(comparison->digests + first, digests.data, digests.len);
    }
    return ATL_OK;
}

void compute_replica_comparison_init(struct compute_replica_comparison *comparison,
                                     struct compute_replica_sync *sync, struct compute_replica_disk *disk)
{
    struct atl_error error = {0};
    size_t block_bytes = CLUSTER;
    while (disk->size_bytes / block_bytes > BLOCKS_MAX && block_bytes < RANGE_BYTES)
        block_bytes *= 2;
    *comparison =
        (struct compute_replica_comparison){.sync = sync,
                                            .disk = disk,
                                            .block_bytes = block_bytes,
                                            .block_count = (disk->size_bytes + block_bytes - 1) / block_bytes,
                                            .image.fd = -1};
    const size_t size = (comparison->block_count + 1) * sizeof *comparison->digests;
    comparison->digests = memset(atl_realloc(NULL, size), 0, size);
    if (disk->method != COMPUTE_REPLICA_COMPARE || read_digests(comparison, &error) == ATL_OK)
        return;
    memset(comparison->digests, 0, size);
    disk->method = COMPUTE_REPLICA_WHOLE;
    atl_task_log(sync->guest->task, "%s: full transfer, because node '%s' gives no digests: %s", disk->name,
                 sync->target, error.text);
}

void compute_replica_comparison_done(struct compute_replica_comparison *comparison)
{
    if (comparison->sync == NULL)
        return;
    free(comparison->digests);
    atl_close_ptr(&comparison->image.fd);
    compute_replica_image_done(&comparison->image);
    *comparison = (struct compute_replica_comparison){0};
}

static enum atl_code fail_write(const struct compute_replica_comparison *comparison, struct atl_error *err)
{
    return compute_replica_fail_staging(comparison->disk, err);
}

enum atl_code compute_replica_comparison_begin(struct compute_replica_comparison *comparison,
                                               struct atl_error *err)
{
    const struct compute_replica_disk *disk = comparison->disk;
    int fd =
        open(disk->image, O_WRONLY | O_NONBLOCK | O_CLOEXEC | (disk->is_device ? 0 : O_TRUNC | O_NOFOLLOW));
    if (fd < 0)
        return fail_write(comparison, err);
    compute_replica_image_init(&comparison->image, fd, compute_replica_staged_size(disk));
    return ATL_OK;
}

static bool put_block(struct compute_replica_comparison *comparison, const struct atl_block_reader *reader,
                      uint64_t offset)
{
    for (size_t at = 0; at < reader->block_bytes && offset + at < comparison->disk->size_bytes;
         at += CLUSTER) {
        const bool is_zero = reader->is_zero || atl_block_is_zero(reader->block + at, CLUSTER);
        if (!compute_replica_image_put(&comparison->image, offset + at, is_zero ? NULL : reader->block + at))
            return false;
    }
    return true;
}

enum atl_code compute_replica_comparison_pass(struct compute_replica_comparison *comparison, int fd,
                                              struct atl_error *err)
{
    ATL_BLOCK_READER_AT_EXIT struct atl_block_reader reader;
    atl_block_reader_init(&reader, fd, comparison->block_bytes);
    for (size_t i = 0; i < comparison->block_count; i++) {
        struct atl_block_digest digest;
        if (i % 64 == 0)
            ATL_TRY(compute_replica_check_copy(comparison->sync, err));
        if (!atl_block_read(&reader, i, &digest))
            return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", comparison->disk->volid,
                            strerror(errno));
        if (memcmp(&digest, &comparison->digests[i], sizeof digest) == 0)
            continue;
        if (!put_block(comparison, &reader, (uint64_t)i * comparison->block_bytes))
            return fail_write(comparison, err);
        comparison->digests[i] = digest;
    }
    return ATL_OK;
}

enum atl_code compute_replica_comparison_finish(struct compute_replica_comparison *comparison,
                                                struct atl_error *err)
{
    return compute_replica_image_finish(&comparison->image) ? ATL_OK : fail_write(comparison, err);
}

enum atl_code compute_replica_open_volume(const struct compute_replica_disk *disk, bool direct, int *ret_fd,
                                          struct atl_error *err)
{
    const int flags = O_RDONLY | O_NONBLOCK | O_CLOEXEC | (disk->is_device ? 0 : O_NOFOLLOW);
    int fd = direct ? open(disk->path, flags | O_DIRECT) : -1; /* not every file system has it */
    if (fd < 0)
        fd = open(disk->path, flags);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", disk->volid, strerror(errno));
    *ret_fd = fd;
    return ATL_OK;
}
