/* The socket of atoll-network-apply carries frames: four bytes of length, big-endian, and a packed message.
 */
#ifndef SDN_APPLY_FRAME_H
#define SDN_APPLY_FRAME_H

#include <sys/un.h>

#include "pure/base/buf.h"
#include "pure/codec/codec.h"

constexpr int SDN_FRAME_HEADER = 4;
constexpr int SDN_FRAME_MAX = 8 << 20;

void sdn_frame_add(struct atl_buf *out, const ProtobufCMessage *message);

/* Returns the size of the message that follows this header. */
size_t sdn_frame_size(const void *header);

/* Errors: ATL_E_INVALID the path of the socket is too long. */
enum atl_code sdn_apply_address(const char *run_dir, struct sockaddr_un *ret_address, struct atl_error *err);

#endif
