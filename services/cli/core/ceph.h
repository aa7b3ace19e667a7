/* Writes the answers of `atoll ceph plan`, `status` and `health` for people. Their sentences do not fit a
 * table. */
#ifndef CLI_CORE_CLI_CEPH_H
#define CLI_CORE_CLI_CEPH_H

#include "pure/base/buf.h"
#include "pure/codec/contract.h"

/* Returns false for another method, and appends nothing. */
bool cli_ceph_text(const struct atl_rpc *rpc, const char *json, struct atl_buf *out);

#endif
