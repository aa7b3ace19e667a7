/* See resize.h. */
#include "operation/resize.h"

static enum atl_code check_and_grow(struct compute_resize *resize, struct atl_error *err)
{
    enum atl_code code = resize->hooks->find(resize, err);
    if (code == ATL_OK)
        code = resize->hooks->choose_size(resize, err);
    if (code == ATL_OK)
        code = compute_guest_check_resize(resize->guest, resize->info->size_bytes, resize->size_bytes, err);
    if (code == ATL_OK)
        code = resize->hooks->record(resize, err);
    return code == ATL_OK ? resize->hooks->grow(resize, err) : code;
}

enum atl_code compute_resize_run(struct compute_resize *resize, struct atl_error *err)
{
    const enum atl_code code = check_and_grow(resize, err);
    compute_guest_end_resize(resize->guest);
    return code;
}

enum atl_code compute_resize_complete(struct compute_resize *resize, uint64_t size_bytes,
                                      struct atl_error *err)
{
    enum atl_code code = resize->hooks->find(resize, err);
    if (code != ATL_OK)
        return code;
    resize->size_bytes = size_bytes > resize->info->size_bytes ? size_bytes : resize->info->size_bytes;
    code = resize->hooks->grow(resize, err);
    compute_guest_end_resize(resize->guest);
    return code;
}
