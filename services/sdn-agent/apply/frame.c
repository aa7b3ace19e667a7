/* Frames and the address of atoll-network-apply; see frame.h. */
#include "apply/frame.h"

#include <sys/socket.h>

#include "pure/base/big_endian.h"

void sdn_frame_add(struct atl_buf *out, const ProtobufCMessage *message)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *frame = atl_arena_alloc(&arena, SDN_FRAME_HEADER + size);
    atl_big_endian_put(frame, SDN_FRAME_HEADER, size);
    (void)protobuf_c_message_pack(message, frame + SDN_FRAME_HEADER);
    atl_buf_add(out, frame, SDN_FRAME_HEADER + size);
}

size_t sdn_frame_size(const void *header)
{
    return atl_big_endian_get(header, SDN_FRAME_HEADER);
}

enum atl_code sdn_apply_address(const char *run_dir, struct sockaddr_un *ret_address, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/network-apply/apply.sock", run_dir);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!atl_copy(address.sun_path, sizeof address.sun_path, path))
        return atl_fail(err, ATL_E_INVALID, NULL, "the path '%s' is too long for a socket", path);
    *ret_address = address;
    return ATL_OK;
}
