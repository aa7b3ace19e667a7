/*
 * The multipart reader. A delimiter begins with CR, which occurs nowhere else in it: after a mismatch the
 * bytes that had matched are data, and the search goes on at the byte that did not match.
 */
#include "core/multipart.h"

#include <string.h>
#include <strings.h>

enum state {
    AT_BODY, /* between delimiters: a field, a file, or the (empty) preamble */
    BEHIND,  /* a delimiter was seen: CR LF or "--" must follow */
    BEHIND_DASH,
    BEHIND_CR,
    IN_HEAD,
    FINISHED,
};

static const struct atl_http_fault no_boundary = {400, "multipart boundary is missing or wrong"};
static const struct atl_http_fault preamble = {400, "multipart body does not begin with its boundary"};
static const struct atl_http_fault bad_delimiter = {400, "unexpected data after a multipart boundary"};
static const struct atl_http_fault bad_head = {400, "bad multipart header"};
static const struct atl_http_fault no_name = {400, "multipart part without a name"};
static const struct atl_http_fault no_filename = {400, "multipart file without a name"};
static const struct atl_http_fault field_too_large = {400, "multipart field is too large"};
static const struct atl_http_fault two_files = {400, "more than one file in a multipart body"};
static const struct atl_http_fault too_many_parts = {400, "too many multipart parts"};

const struct atl_http_fault *gateway_multipart_init(struct gateway_multipart *reader,
                                                    const char *content_type)
{
    memset(reader, 0, offsetof(struct gateway_multipart, head));
    const char *at = content_type;
    while (at != NULL && strncasecmp(at, "boundary=", 9) != 0) {
        at = strchr(at, ';');
        if (at != NULL)
            at += 1 + strspn(at + 1, " \t");
    }
    if (at == NULL)
        return &no_boundary;
    at += 9;
    bool quoted = *at == '"';
    at += quoted ? 1 : 0;
    size_t length = strcspn(at, quoted ? "\"" : "; \t");
    if (length == 0 || length > GATEWAY_BOUNDARY_MAX || (quoted && at[length] != '"'))
        return &no_boundary;
    for (size_t i = 0; i < length; i++) {
        if (at[i] < ' ' || at[i] > '~')
            return &no_boundary;
    }
    memcpy(reader->delimiter, "\r\n--", 4);
    memcpy(reader->delimiter + 4, at, length);
    reader->delimiter_size = length + 4;
    reader->matched = 2; /* the first boundary needs no CR LF before it */
    reader->state = AT_BODY;
    return NULL;
}

static struct gateway_part fail_reader(struct gateway_multipart *reader, const struct atl_http_fault *why)
{
    reader->state = FINISHED;
    return (struct gateway_part){.kind = GATEWAY_PART_FAULT, .fault = why};
}

/* One parameter of a header line: NAME=VALUE or NAME="VALUE". */
struct parameter {
    const char *name;
    size_t name_size;
    const char *value; /* NULL: it has none */
    size_t value_size; /* still escaped, without the quotes */
    bool quoted;
};

/* Reads the parameter after a semicolon. Returns the rest of the line, or NULL for an unclosed quote. */
static const char *read_parameter(const char *at, struct parameter *ret)
{
    *ret = (struct parameter){.name = at + strspn(at, " \t")};
    ret->name_size = strcspn(ret->name, "=;");
    at = ret->name + ret->name_size;
    if (*at != '=')
        return at;
    ret->quoted = at[1] == '"';
    ret->value = at + (ret->quoted ? 2 : 1);
    at = ret->value;
    while (*at != '\0' && *at != (ret->quoted ? '"' : ';')) {
        bool escaped = ret->quoted && *at == '\\' && (at[1] == '"' || at[1] == '\\');
        at += escaped ? 2 : 1;
    }
    ret->value_size = (size_t)(at - ret->value);
    if (ret->quoted && *at != '"')
        return NULL;
    return at + strcspn(at, ";");
}

/* Unescapes a quoted value. Returns false if it does not fit. */
static bool copy_value(const struct parameter *from, char *to, size_t capacity)
{
    size_t size = 0;
    for (size_t i = 0; i < from->value_size; i++) {
        bool escaped = from->quoted && from->value[i] == '\\' && i + 1 < from->value_size &&
                       (from->value[i + 1] == '"' || from->value[i + 1] == '\\');
        if (escaped)
            i++;
        if (size + 1 >= capacity)
            return false;
        to[size++] = from->value[i];
    }
    to[size] = '\0';
    return true;
}

/*
 * Copies a parameter ("name", "filename") of a Content-Disposition. Returns 1, 0 if absent or -1 if
 * malformed.
 */
static int read_disposition(const char *line, const char *name, char *to, size_t capacity)
{
    size_t expected_length = strlen(name);
    const char *at = strchr(line, ';');
    while (at != NULL && *at == ';') {
        struct parameter parameter;
        at = read_parameter(at + 1, &parameter);
        if (at == NULL)
            return -1;
        if (parameter.value == NULL || parameter.name_size != expected_length ||
            strncasecmp(parameter.name, name, expected_length) != 0)
            continue;
        return copy_value(&parameter, to, capacity) ? 1 : -1;
    }
    return 0;
}

/* Begins a part whose header lines are complete. */
static struct gateway_part begin_part(struct gateway_multipart *reader)
{
    if (++reader->parts > GATEWAY_PARTS_MAX)
        return fail_reader(reader, &too_many_parts);
    int named = 0;
    int file = 0;
    reader->head[reader->head_size] = '\0';
    for (char *line = reader->head; *line != '\0';) {
        char *end = strstr(line, "\r\n");
        if (end == NULL)
            return fail_reader(reader, &bad_head);
        *end = '\0';
        if (strncasecmp(line, "content-disposition:", 20) == 0) {
            named = read_disposition(line, "name", reader->name, sizeof reader->name);
            file = read_disposition(line, "filename", reader->filename, sizeof reader->filename);
        }
        line = end + 2;
    }
    if (named < 0 || file < 0)
        return fail_reader(reader, &bad_head);
    if (named == 0)
        return fail_reader(reader, &no_name);
    reader->state = AT_BODY;
    reader->value_size = 0;
    if (file == 0)
        return (struct gateway_part){.kind = GATEWAY_PART_MORE};
    if (reader->in_file)
        return fail_reader(reader, &two_files);
    if (reader->filename[0] == '\0')
        return fail_reader(reader, &no_filename);
    reader->in_file = true;
    return (struct gateway_part){
        .kind = GATEWAY_PART_FILE, .name = reader->name, .filename = reader->filename};
}

/* Takes one byte of a part's header lines; the part begins at the empty line. */
static struct gateway_part head_byte(struct gateway_multipart *reader, char c)
{
    if (c == '\0' || reader->head_size == GATEWAY_PART_HEAD_MAX)
        return fail_reader(reader, &bad_head);
    reader->head[reader->head_size++] = c;
    size_t size = reader->head_size;
    bool empty = size == 2 && memcmp(reader->head, "\r\n", 2) == 0;
    if (empty || (size >= 4 && memcmp(reader->head + size - 4, "\r\n\r\n", 4) == 0)) {
        reader->head_size -= 2;
        return begin_part(reader);
    }
    return (struct gateway_part){.kind = GATEWAY_PART_MORE};
}

static bool reading_file(const struct gateway_multipart *reader)
{
    return reader->in_file && reader->filename[0] != '\0';
}

/* Ends the current part after a complete delimiter. */
static struct gateway_part end_part(struct gateway_multipart *reader)
{
    bool was_file = reading_file(reader);
    reader->state = BEHIND;
    reader->matched = 0;
    reader->value[reader->value_size] = '\0';
    if (reader->parts == 0)
        return (struct gateway_part){.kind = GATEWAY_PART_MORE};
    if (was_file) {
        reader->filename[0] = '\0'; /* in_file stays: there may be one file only */
        return (struct gateway_part){.kind = GATEWAY_PART_FILE_END};
    }
    return (struct gateway_part){
        .kind = GATEWAY_PART_FIELD, .name = reader->name, .value = reader->value, .size = reader->value_size};
}

/* Bytes that belong to the part that is being read. */
static struct gateway_part body_bytes(struct gateway_multipart *reader, const char *bytes, size_t size)
{
    if (reader->parts == 0)
        return fail_reader(reader, &preamble);
    if (reading_file(reader))
        return (struct gateway_part){.kind = GATEWAY_PART_DATA, .data = bytes, .size = size};
    if (size > GATEWAY_FIELD_MAX - reader->value_size)
        return fail_reader(reader, &field_too_large);
    memcpy(reader->value + reader->value_size, bytes, size);
    reader->value_size += size;
    return (struct gateway_part){.kind = GATEWAY_PART_MORE};
}

/* Counts the bytes before the first delimiter, or before the beginning of one that the input cuts off. */
static size_t count_data(const struct gateway_multipart *reader, const char *bytes, size_t size)
{
    const char *found = memmem(bytes, size, reader->delimiter, reader->delimiter_size);
    if (found != NULL)
        return (size_t)(found - bytes);
    for (size_t rest = 1; rest < reader->delimiter_size && rest <= size; rest++)
        if (bytes[size - rest] == '\r')
            return memcmp(bytes + size - rest, reader->delimiter, rest) == 0 ? size - rest : size;
    return size;
}

/* Reads within a part, up to the end of a delimiter or of the bytes known to be data. */
static struct gateway_part body_next(struct gateway_multipart *reader, const char *bytes, size_t size,
                                     size_t *ret_used)
{
    size_t at = 0;
    if (reader->matched == 0) {
        at = count_data(reader, bytes, size);
        if (at > 0) {
            *ret_used = at;
            return body_bytes(reader, bytes, at);
        }
    }
    while (at < size && reader->matched < reader->delimiter_size &&
           bytes[at] == reader->delimiter[reader->matched]) {
        reader->matched++;
        at++;
    }
    *ret_used = at;
    if (reader->matched == reader->delimiter_size)
        return end_part(reader);
    if (at == size)
        return (struct gateway_part){.kind = GATEWAY_PART_MORE};
    size_t held = reader->matched;
    reader->matched = 0;
    return body_bytes(reader, reader->delimiter, held); /* never the first delimiter: parts == 0 is a fault */
}

static struct gateway_part behind_byte(struct gateway_multipart *reader, char c)
{
    int state = reader->state;
    if (state == BEHIND && c == '-')
        reader->state = BEHIND_DASH;
    else if (state == BEHIND && c == '\r')
        reader->state = BEHIND_CR;
    else if (state == BEHIND && (c == ' ' || c == '\t'))
        reader->state = BEHIND; /* blanks that a transport added */
    else if (state == BEHIND_CR && c == '\n') {
        reader->state = IN_HEAD;
        reader->head_size = 0;
    } else if (state == BEHIND_DASH && c == '-') {
        reader->state = FINISHED;
        return (struct gateway_part){.kind = GATEWAY_PART_END};
    } else {
        return fail_reader(reader, &bad_delimiter);
    }
    return (struct gateway_part){.kind = GATEWAY_PART_MORE};
}

struct gateway_part gateway_multipart_next(struct gateway_multipart *reader, const char *bytes, size_t size,
                                           size_t *ret_used)
{
    size_t used = 0;
    struct gateway_part part = {.kind = GATEWAY_PART_MORE};
    while (used < size && part.kind == GATEWAY_PART_MORE) {
        size_t step = 1;
        if (reader->state == AT_BODY)
            part = body_next(reader, bytes + used, size - used, &step);
        else if (reader->state == IN_HEAD)
            part = head_byte(reader, bytes[used]);
        else if (reader->state == FINISHED)
            step = size - used;
        else
            part = behind_byte(reader, bytes[used]);
        used += step;
    }
    *ret_used = used;
    return part;
}
