/* Chunked bodies. */
#include "http/core/chunked.h"

#include "pure/base/number.h"

constexpr int DIGITS_MAX = 16;
enum state { SIZE, BEFORE_EXTENSION, EXTENSION, AFTER_DATA, TRAILER_START, TRAILER };

static const struct atl_http_fault malformed = {400, "malformed chunked body"};
static const struct atl_http_fault too_large = {431, "chunk extensions and trailers are larger than 8 KiB"};

static bool end_line(struct atl_http_chunked *reader, struct atl_http_chunk *chunk)
{
    reader->after_cr = false;
    switch ((enum state)reader->state) {
    case SIZE:
    case EXTENSION:
        chunk->size = reader->size;
        reader->state = reader->size > 0 ? AFTER_DATA : TRAILER_START;
        return reader->digits > 0;
    case BEFORE_EXTENSION:
        return false;
    case AFTER_DATA:
        *reader = (struct atl_http_chunked){.state = SIZE, .ignored = reader->ignored};
        break;
    case TRAILER_START:
        chunk->ended = true;
        break;
    case TRAILER:
        reader->state = TRAILER_START;
        break;
    }
    return true;
}

static bool line_byte(struct atl_http_chunked *reader, char c)
{
    int digit = atl_hex_value(c);
    bool blank = c == ' ' || c == '\t';
    if (reader->state == SIZE && digit >= 0) {
        reader->size = reader->size << 4 | (unsigned int)digit;
        return ++reader->digits <= DIGITS_MAX && reader->size <= INT64_MAX;
    }
    reader->ignored++;
    if (reader->state == SIZE || reader->state == BEFORE_EXTENSION) {
        reader->state = blank ? BEFORE_EXTENSION : EXTENSION;
        return blank || c == ';';
    }
    if (reader->state == AFTER_DATA || (reader->state == TRAILER_START && blank))
        return false;
    if (reader->state == TRAILER_START)
        reader->state = TRAILER;
    return blank || ((unsigned char)c > ' ' && c != 0x7f);
}

struct atl_http_chunk atl_http_chunked_next(struct atl_http_chunked *reader, const char *bytes, size_t size)
{
    struct atl_http_chunk chunk = {0};
    while (chunk.used < size && chunk.size == 0 && !chunk.ended && chunk.fault == NULL) {
        char c = bytes[chunk.used++];
        bool valid = true;
        if (reader->after_cr)
            valid = c == '\n' && end_line(reader, &chunk);
        else if (c == '\r')
            reader->after_cr = true;
        else
            valid = line_byte(reader, c);
        if (!valid)
            chunk.fault = &malformed;
        else if (reader->ignored > ATL_HTTP_HEAD_BYTES_MAX)
            chunk.fault = &too_large;
    }
    return chunk;
}
