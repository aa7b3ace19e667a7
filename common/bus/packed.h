/* For callers that read the packed reply themselves, and handlers that pack it. */
#ifndef ATL_BUS_PACKED_H
#define ATL_BUS_PACKED_H

#include "pure/base/buf.h"

struct atl_call;
struct atl_request;

/* The reply of this call gets no `output`, and the bus does not check its `packed` bytes. */
void atl_call_keep_packed(struct atl_call *call);

/* Like atl_request_reply(), with the bytes of the output. It may take the memory of the buffer. */
void atl_request_reply_packed(struct atl_request *request, struct atl_buf *packed);

#endif
