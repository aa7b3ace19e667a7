/* A pxar sink and source in memory, for tests. */
#ifndef ATL_BACKUP_TESTS_PXAR_MEMORY_H
#define ATL_BACKUP_TESTS_PXAR_MEMORY_H

#include <string.h>

#include "backup/format/pxar.h"
#include "pure/base/buf.h"

static inline enum atl_code memory_write(void *user, const void *bytes, size_t size, struct atl_error *)
{
    atl_buf_add(user, bytes, size);
    return ATL_OK;
}

static inline enum atl_code memory_read(void *user, uint64_t offset, void *bytes, size_t size,
                                        struct atl_error *)
{
    const struct atl_buf *buf = user;
    atl_assert(offset <= buf->length && size <= buf->length - offset);
    memcpy(bytes, buf->data + offset, size);
    return ATL_OK;
}

static inline struct atl_pxar_reader *memory_reader_new(struct atl_buf *archive, struct atl_buf *payload)
{
    const struct atl_pxar_source first = {memory_read, archive, archive->length};
    const struct atl_pxar_source second = {memory_read, payload, payload->length};
    return atl_pxar_reader_new(&first, &second);
}

#endif
