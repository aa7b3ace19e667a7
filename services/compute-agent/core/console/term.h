/*
 * What the client of a terminal sends. The first line is "USER:TICKET". Then follow "0:LENGTH:DATA" (input),
 * "1:COLUMNS:ROWS:" (size) and "2" (keep-alive).
 */
#ifndef COMPUTE_CORE_CONSOLE_TERM_H
#define COMPUTE_CORE_CONSOLE_TERM_H

#include "pure/base/buf.h"

enum compute_term_event {
    COMPUTE_TERM_MORE,
    COMPUTE_TERM_ADMITTED,
    COMPUTE_TERM_RESIZED,
    COMPUTE_TERM_FAULT
};

/* Set login and leave the rest zero. */
struct compute_term {
    const char *login; /* the expected first line, without its end; borrowed */
    size_t login_at;
    bool login_differs;
    uint8_t state;
    uint8_t command;
    size_t field;
    uint32_t numbers[2];
    uint16_t columns; /* after COMPUTE_TERM_RESIZED */
    uint16_t rows;
};

/* Appends input to `data`, and stops at the first event. Do not call it again after a fault. */
enum compute_term_event compute_term_read(struct compute_term *term, const char *bytes, size_t size,
                                          struct atl_buf *data, size_t *ret_used);

#endif
