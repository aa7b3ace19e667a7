/* Chooses the address on which a stream listens. */
#ifndef ATL_STREAM_ADDRESS_H
#define ATL_STREAM_ADDRESS_H

#include "pure/base/error.h"
#include "pure/formats/ip.h"

/* Finds this node's first address in a network such as "10.1.0.0/24". Errors: ATL_E_INVALID; ATL_E_IO. */
enum atl_code atl_stream_address_in(const char *network, char ret_address[ATL_IP_TEXT_MAX],
                                    struct atl_error *err);

#endif
