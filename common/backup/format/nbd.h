/* Parses the messages that a client sends to an NBD server. Pure. */
#ifndef ATL_BACKUP_FORMAT_NBD_H
#define ATL_BACKUP_FORMAT_NBD_H

#include "pure/base/base.h"

constexpr int ATL_NBD_OPTION_HEAD = 16;
constexpr int ATL_NBD_OPTION_MAX = 8192; /* bytes of the data */
constexpr int ATL_NBD_OPTION_GO = 7;
constexpr int ATL_NBD_OPTION_STRUCTURED_REPLY = 8;
constexpr int ATL_NBD_OPTION_SET_META_CONTEXT = 10;
constexpr int ATL_NBD_REQUEST = 28;
constexpr int ATL_NBD_REPLY = 16;
constexpr int ATL_NBD_DATA_HEAD = 28;
constexpr int ATL_NBD_STATUS_REPLY = 32;
constexpr int ATL_NBD_ALLOCATION_ID = 1; /* the server's number for ATL_NBD_ALLOCATION */
constexpr int ATL_NBD_READ_MAX = 32 << 20;

#define ATL_NBD_ALLOCATION "base:allocation"

struct atl_nbd_option {
    uint32_t number;
    uint32_t size; /* of the data that follows */
};
/* Returns false for a wrong magic number or too much data. */
[[nodiscard]] bool atl_nbd_option_decode(const uint8_t head[ATL_NBD_OPTION_HEAD],
                                         struct atl_nbd_option *ret_option);
/* True if the data of the option GO asks for this export. */
bool atl_nbd_option_names(const uint8_t *data, size_t size, const char *name);
/* True if the data of the option SET_META_CONTEXT asks for ATL_NBD_ALLOCATION. */
bool atl_nbd_option_wants_allocation(const uint8_t *data, size_t size);

struct atl_nbd_read {
    uint64_t cookie;
    uint64_t offset;
    size_t size;      /* of the answer */
    size_t disk_size; /* the part of it that lies on the disk; zeros follow */
};
/* Returns false unless the request is a read that begins on the disk and is not too large. */
[[nodiscard]] bool atl_nbd_read_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                                       struct atl_nbd_read *ret_read);
/* `error` is an errno value, or 0 if the data follows. */
void atl_nbd_reply_encode(const struct atl_nbd_read *read, uint32_t error, uint8_t ret_reply[ATL_NBD_REPLY]);
/* Replaces that reply after the option STRUCTURED_REPLY. The data follows. */
void atl_nbd_data_head_encode(const struct atl_nbd_read *read, uint8_t ret_head[ATL_NBD_DATA_HEAD]);

/* Returns false unless the request asks for the status of a range that begins on the disk. */
[[nodiscard]] bool atl_nbd_status_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                                         struct atl_nbd_read *ret_range);
/*
 * Answers with the one extent that begins the range. A hole lacks the flag "zero": QEMU copies zeros from a
 * backing image, and skips only what is neither data nor zero.
 */
void atl_nbd_status_encode(const struct atl_nbd_read *range, uint32_t extent_bytes, bool is_hole,
                           uint8_t ret_reply[ATL_NBD_STATUS_REPLY]);

/* --- a server that only takes writes --- */

constexpr int ATL_NBD_SINK_GREETING = 152;
/* The old style of greeting, after which the requests begin at once. It offers to write zeros. */
void atl_nbd_sink_greeting_encode(uint64_t disk_bytes, uint8_t ret_greeting[ATL_NBD_SINK_GREETING]);
/* Returns false unless the request writes within the disk. The data follows, unless it is zeros. */
[[nodiscard]] bool atl_nbd_write_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                                        struct atl_nbd_read *ret_range, bool *ret_is_zeros);

#endif
