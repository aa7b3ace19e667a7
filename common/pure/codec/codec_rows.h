/*
 * Fast paths for long lists whose rows hold only numbers and plain texts. They examine the table once for the
 * whole list, and give the results of the general code. For any other message they return false and append
 * nothing.
 */
#ifndef ATL_PURE_CODEC_ROWS_H
#define ATL_PURE_CODEC_ROWS_H

#include "pure/base/buf.h"
#include "pure/codec/contract.h"

/* Like protobuf_c_message_pack(). The fields of a row may have another order. */
bool atl_rows_pack(const struct atl_message *table, const ProtobufCMessage *list, struct atl_buf *out);
/* Like atl_json_encode(). */
bool atl_rows_to_json(const struct atl_message *table, const ProtobufCMessage *list, struct atl_buf *out);
/*
 * Like atl_unpack() and then atl_json_encode(), with the siblings after the array. The bytes may be invalid.
 * A row may also end with an inline message.
 */
bool atl_rows_packed_to_json(const struct atl_message *table, const uint8_t *bytes, size_t size,
                             struct atl_buf *out);

#endif
