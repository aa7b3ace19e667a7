/*
 * A streaming parser of multipart/form-data. It collects fields up to a limit and returns the bytes of the
 * single file without copying them. It allocates no memory and can pause after any byte.
 */
#ifndef GATEWAY_CORE_MULTIPART_H
#define GATEWAY_CORE_MULTIPART_H

#include "http/core/head.h"

constexpr int GATEWAY_BOUNDARY_MAX = 70; /* RFC 2046 */
constexpr int GATEWAY_PART_HEAD_MAX = 4096;
constexpr int GATEWAY_FIELD_MAX = 4096;
constexpr int GATEWAY_PARTS_MAX = 16;
constexpr int GATEWAY_PART_NAME_MAX = 256;

enum gateway_part_kind {
    GATEWAY_PART_MORE,  /* all bytes are used up: feed more */
    GATEWAY_PART_FIELD, /* a field is complete: name, value */
    GATEWAY_PART_FILE,  /* a file begins: name, filename */
    GATEWAY_PART_DATA,  /* bytes of the file: data, size */
    GATEWAY_PART_FILE_END,
    GATEWAY_PART_END,   /* the last boundary; later bytes are ignored */
    GATEWAY_PART_FAULT, /* see fault; do not call the reader again */
};

struct gateway_part {
    enum gateway_part_kind kind;
    const char *name;
    const char *filename;
    const char *value;
    size_t size;      /* of value or data */
    const char *data; /* points into the input or the reader; valid until the next call */
    const struct atl_http_fault *fault;
};

struct gateway_multipart {
    int state;
    size_t matched; /* bytes of the delimiter that were seen last */
    size_t delimiter_size;
    size_t head_size;
    size_t value_size;
    unsigned int parts;
    bool in_file;
    char delimiter[GATEWAY_BOUNDARY_MAX + 5]; /* CR LF - - boundary */
    char head[GATEWAY_PART_HEAD_MAX + 1];
    char value[GATEWAY_FIELD_MAX + 1];
    char name[GATEWAY_PART_NAME_MAX];
    char filename[GATEWAY_PART_NAME_MAX];
};

/* Initializes a reader with the boundary from a Content-Type. Returns NULL on success. */
[[nodiscard]] const struct atl_http_fault *gateway_multipart_init(struct gateway_multipart *reader,
                                                                  const char *content_type);

/*
 * Consumes *ret_used bytes, up to the next event. Call it again with the rest until it returns
 * GATEWAY_PART_MORE.
 */
struct gateway_part gateway_multipart_next(struct gateway_multipart *reader, const char *bytes, size_t size,
                                           size_t *ret_used);

#endif
