/* Packs messages into an arena. atl_unpack() in pure/codec/codec.h is the reverse. */
#ifndef ATL_PURE_PACK_H
#define ATL_PURE_PACK_H

#include "pure/codec/codec.h"

/* Returns the packed message. Its data is never NULL. */
static inline ProtobufCBinaryData atl_pack(const ProtobufCMessage *message, struct atl_arena *arena)
{
    uint8_t *bytes = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    return (ProtobufCBinaryData){.len = protobuf_c_message_pack(message, bytes), .data = bytes};
}

/* Returns a deep copy as a message of `table`, which is the message's own or has the same field numbers. */
static inline void *atl_repack(const ProtobufCMessage *message, const struct atl_message *table,
                               struct atl_arena *arena)
{
    const ProtobufCBinaryData bytes = atl_pack(message, arena);
    ProtobufCMessage *copy = atl_unpack(table, bytes.data, bytes.len, arena);
    atl_assert(copy != NULL);
    return copy;
}

#endif
