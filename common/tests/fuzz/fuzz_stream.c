/* Fuzzes the opening frame of streams, in pieces of any size. An accepted frame must survive a round trip. */
#include <stdlib.h>
#include <string.h>

#include "stream/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct atl_stream_frame frame;
    enum atl_stream_frame_state state = ATL_STREAM_FRAME_SHORT;
    for (size_t have = 0; have <= size && have <= ATL_STREAM_FRAME_MAX + 1; have++) {
        uint8_t *piece = malloc(have + 1); /* so that a read past its end is seen */
        memcpy(piece, data, have);
        enum atl_stream_frame_state next = atl_stream_frame_unpack(piece, have, &frame);
        free(piece);
        if (state == ATL_STREAM_FRAME_BAD && next != ATL_STREAM_FRAME_BAD)
            abort(); /* more bytes made it good */
        if (state == ATL_STREAM_FRAME_WHOLE && next != ATL_STREAM_FRAME_BAD)
            abort(); /* bytes after the frame were accepted */
        if (next == ATL_STREAM_FRAME_WHOLE) {
            uint8_t again[ATL_STREAM_FRAME_MAX];
            if (atl_stream_frame_pack(frame.token, frame.channel, again) != have ||
                memcmp(again, data, have) != 0)
                abort();
        }
        state = next;
    }
    return 0;
}
