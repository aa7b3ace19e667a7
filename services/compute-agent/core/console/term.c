/* Reads the messages of a terminal's client. */
#include "core/console/term.h"

#include <string.h>

enum { LOGIN, COMMAND, COLON, NUMBER, DATA };
constexpr int LOGIN_MAX = 1024;
constexpr int NUMBER_MAX = 1 << 24;

/* Reports a wrong line only at its end, so that a client cannot guess it byte by byte. */
static enum compute_term_event read_login(struct compute_term *term, char byte)
{
    size_t length = strlen(term->login);
    if (byte == '\n') {
        term->state = COMMAND;
        return !term->login_differs && term->login_at == length ? COMPUTE_TERM_ADMITTED : COMPUTE_TERM_FAULT;
    }
    term->login_differs |= term->login_at >= length || term->login[term->login_at] != byte;
    return ++term->login_at > LOGIN_MAX ? COMPUTE_TERM_FAULT : COMPUTE_TERM_MORE;
}

static enum compute_term_event read_number(struct compute_term *term, char byte)
{
    uint32_t *number = &term->numbers[term->field];
    if (byte >= '0' && byte <= '9') {
        *number = *number * 10 + (uint32_t)(byte - '0');
        return *number > NUMBER_MAX ? COMPUTE_TERM_FAULT : COMPUTE_TERM_MORE;
    }
    if (byte != ':')
        return COMPUTE_TERM_FAULT;
    if (term->command == '0') {
        term->state = *number > 0 ? DATA : COMMAND;
        return COMPUTE_TERM_MORE;
    }
    if (++term->field < 2)
        return COMPUTE_TERM_MORE;
    term->state = COMMAND;
    term->columns = (uint16_t)term->numbers[0];
    term->rows = (uint16_t)term->numbers[1];
    return term->numbers[0] > UINT16_MAX || term->numbers[1] > UINT16_MAX ? COMPUTE_TERM_FAULT
                                                                          : COMPUTE_TERM_RESIZED;
}

static enum compute_term_event read_byte(struct compute_term *term, char byte)
{
    if (term->state == LOGIN)
        return read_login(term, byte);
    if (term->state == NUMBER)
        return read_number(term, byte);
    if (term->state == COLON) {
        term->state = NUMBER;
        return byte == ':' ? COMPUTE_TERM_MORE : COMPUTE_TERM_FAULT;
    }
    if (byte == '0' || byte == '1') {
        term->state = COLON;
        term->command = (uint8_t)byte;
        term->field = term->numbers[0] = term->numbers[1] = 0;
    }
    return byte >= '0' && byte <= '2' ? COMPUTE_TERM_MORE : COMPUTE_TERM_FAULT;
}

enum compute_term_event compute_term_read(struct compute_term *term, const char *bytes, size_t size,
                                          struct atl_buf *data, size_t *ret_used)
{
    enum compute_term_event event = COMPUTE_TERM_MORE;
    size_t used = 0;
    while (used < size && event == COMPUTE_TERM_MORE) {
        if (term->state != DATA) {
            event = read_byte(term, bytes[used++]);
            continue;
        }
        size_t count = size - used < term->numbers[0] ? size - used : term->numbers[0];
        atl_buf_add(data, bytes + used, count);
        used += count;
        term->numbers[0] -= (uint32_t)count;
        if (term->numbers[0] == 0)
            term->state = COMMAND;
    }
    *ret_used = used;
    return event;
}
