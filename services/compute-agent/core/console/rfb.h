/* The server's side of the VNC handshake (RFC 6143), up to the check of the password. */
#ifndef COMPUTE_CORE_CONSOLE_RFB_H
#define COMPUTE_CORE_CONSOLE_RFB_H

#include "pure/base/buf.h"

#define COMPUTE_RFB_VERSION "RFB 003.008\n" /* the server sends it first */

constexpr int COMPUTE_RFB_CHALLENGE = 16;
enum compute_rfb_event { COMPUTE_RFB_MORE, COMPUTE_RFB_ADMITTED, COMPUTE_RFB_FAULT };

/* Set password and challenge, and leave the rest zero. */
struct compute_rfb {
    const char *password; /* the first eight characters count; borrowed */
    uint8_t challenge[COMPUTE_RFB_CHALLENGE];
    uint8_t state;
    uint8_t input[COMPUTE_RFB_CHALLENGE];
    size_t input_size;
};

/* Appends the server's messages to `reply`, and stops at the first event, which ends the handshake. */
enum compute_rfb_event compute_rfb_read(struct compute_rfb *rfb, const char *bytes, size_t size,
                                        struct atl_buf *reply, size_t *ret_used);

#endif
