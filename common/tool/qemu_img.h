/* The commands of qemu-img. A command on a user's image needs grants, or the sandbox of storage-agent. */
#ifndef ATL_TOOL_QEMU_IMG_H
#define ATL_TOOL_QEMU_IMG_H

#include "tool/tool.h"

#define ATL_QEMU_IMG "qemu-img"

enum atl_qemu_img_command {
    ATL_IMG_CREATE,
    ATL_IMG_RESIZE,
    ATL_IMG_CONVERT,
    ATL_IMG_COMMIT, /* writes the image into its backing image, and leaves the image as it is */
    ATL_IMG_REBASE,
    ATL_IMG_CHECK,
    ATL_IMG_MEASURE, /* a check that prints JSON */
    ATL_IMG_INFO,    /* prints JSON */
    ATL_IMG_CREATE_SNAPSHOT,
    ATL_IMG_APPLY_SNAPSHOT,
    ATL_IMG_DELETE_SNAPSHOT,
    ATL_IMG_ADD_BITMAP,
    ATL_IMG_REMOVE_BITMAP,
};

/* The exit status of a check that has found only leaked clusters, which do no harm. */
constexpr int ATL_IMG_ONLY_LEAKS = 3;

/* All texts are borrowed. A command ignores the fields that do not name it. */
struct atl_qemu_img {
    enum atl_qemu_img_command command;
    const char *image; /* a path, or "json:" with QEMU's options */
    const char
        *format;      /* NULL: the options have it, or QEMU probes it, which only Atoll's own images allow */
    const char *name; /* of the snapshot or bitmap; convert: the snapshot to read, or NULL */

    /* create, resize */
    uint64_t size_bytes;       /* 0: that of the backing image, if the command opens one */
    const char *preallocation; /* may be NULL */
    bool may_shrink;

    /* create, rebase */
    const char *backing; /* NULL: none; rebase: "" copies the data of the old one into the image */
    const char *backing_format;
    bool trusts_backing; /* only its name is written */

    /* convert */
    const char *target;
    const char *target_format;
    uint64_t limit_bytes_s; /* 0: none */
    bool target_exists;
    bool target_is_zero; /* counts only if it exists */
    bool shares_image;   /* another process may have the image open for writing */

    bool reports_progress; /* convert, commit: it prints "(12.34/100%)" */

    /* add a bitmap */
    const char *granularity; /* such as "4M"; may be NULL */
    const char *merged;      /* an image whose bitmap of this name fills the new one; may be NULL */
};

struct atl_tool atl_qemu_img(const struct atl_qemu_img *job, struct atl_arena *arena);

#endif
