/* Both ends of a transfer between nodes. It consists of parts in the format of core/volume_chunk.h. All
 * functions block. */
#ifndef STORAGE_TRANSFER_WIRE_H
#define STORAGE_TRANSFER_WIRE_H

#include <openssl/evp.h>

#include "core/volume_chunk.h"
#include "transfer/copy_job.h"

constexpr int STORAGE_WIRE_ANSWER_MAX = 600;
#define STORAGE_WIRE_LENGTH_MAX (2 * STORAGE_SIZE_MAX) /* a qcow2 file includes its snapshots */

/* One end of a transfer. Runs in a pool thread. */
struct storage_wire {
    struct storage_copy *copy;
    struct atl_stream *stream;
    EVP_MD_CTX *sum;
    int sink; /* destination of the received data; borrowed */
    atl_ns started_at;
    uint64_t sent;
    uint64_t expected_bytes; /* of all pipes, for the progress; 0: unknown */
    atl_ns sent_at;
    char answer[STORAGE_WIRE_ANSWER_MAX + 1]; /* the receiver's result */
    size_t answer_size;
    uint8_t buffer[STORAGE_VOLUME_CHUNK_HEAD + STORAGE_VOLUME_CHUNK_DATA_MAX];
};

struct storage_wire *storage_wire_new(struct storage_copy *copy);
void storage_wire_free(struct storage_wire *wire);

/* Sends copy->source as one part. */
enum atl_code storage_wire_send_file(struct storage_wire *wire, struct atl_error *err);
/* send_raw.c: sends the guest's view of copy->slot.volume, an image of copy->size_bytes, as one part. */
enum atl_code storage_wire_send_raw(struct storage_wire *wire, struct atl_error *err);
/* Sends the data that follows the room for the head in wire->buffer. It may leave out zeros. */
enum atl_code storage_wire_send_data(struct storage_wire *wire, uint64_t offset, size_t size,
                                     struct atl_error *err);
/* Sends what it reads up to the end. If the writer has succeeded, storage_wire_send_end() completes the part.
 */
enum atl_code storage_wire_send_pipe(struct storage_wire *wire, int fd, uint64_t *ret_length,
                                     struct atl_error *err);
enum atl_code storage_wire_send_end(struct storage_wire *wire, uint64_t length, struct atl_error *err);
/* After the last part: waits until the receiver has stored the volume. */
enum atl_code storage_wire_finish(struct storage_wire *wire, struct atl_error *err);

/* Writes one part of at most `limit` bytes to wire->sink. */
enum atl_code storage_wire_receive(struct storage_wire *wire, uint64_t limit, uint64_t *ret_length,
                                   struct atl_error *err);
/* text: "OK", or the error. */
void storage_wire_send_result(struct storage_wire *wire, const char *text);

/* streams.c: the parts are a history (core/history.h) and the streams of its snapshots. */
enum atl_code storage_wire_send_streams(struct storage_wire *wire, struct atl_error *err);
enum atl_code storage_wire_receive_streams(struct storage_wire *wire, struct atl_error *err);

#endif
