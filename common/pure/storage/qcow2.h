/* Finds the backing file in the header of a qcow2 image. */
#ifndef ATL_PURE_QCOW2_H
#define ATL_PURE_QCOW2_H

#include "pure/base/arena.h"

struct atl_qcow2_backing {
    const char *path; /* NULL: there is none, or the header is damaged */
    bool is_qcow2;    /* the header says so; the content of a raw file means nothing */
};

/* head holds the first bytes of the image at `path`. The backing file's path is spelled as QEMU opens it. */
struct atl_qcow2_backing atl_qcow2_find_backing(const char *path, const uint8_t *head, size_t size,
                                                struct atl_arena *arena);

#endif
