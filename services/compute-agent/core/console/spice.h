/*
 * Finds the ends of the messages that a SPICE server sends on one channel.
 *
 * A TLS record must end with each message. remote-viewer waits for its socket before it reads a message, so
 * it would not see one that OpenSSL has already decrypted.
 */
#ifndef COMPUTE_CORE_CONSOLE_SPICE_H
#define COMPUTE_CORE_CONSOLE_SPICE_H

#include "pure/base/base.h"

constexpr int COMPUTE_SPICE_LINK = 34;
constexpr int COMPUTE_SPICE_HEADER_MAX = 18;

/* Begins as zero. Malformed bytes only give wrong ends. */
struct compute_spice {
    uint8_t link[COMPUTE_SPICE_LINK]; /* the client's first message, up to its capabilities */
    uint64_t client_size;
    bool has_short_headers;
    uint8_t stage;
    uint8_t header[COMPUTE_SPICE_HEADER_MAX];
    uint64_t position; /* within the server's current message */
};

/* Takes all bytes of the client, whose first message selects the format of the headers. */
void compute_spice_read_client(struct compute_spice *spice, const char *bytes, size_t size);

/* Takes the server's bytes up to the end of the current message. Returns their number, 1 to `size`. */
size_t compute_spice_read_server(struct compute_spice *spice, const char *bytes, size_t size);

#endif
