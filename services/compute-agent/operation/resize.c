/* Grows a volume of a VM or a container. */
#include "operation/resize.h"

static enum atl_code check_and_grow(struct compute_resize *resize, struct atl_error *err)
{
    ATL_TRY(resize->hooks->find(resize, err));
    ATL_TRY(resize->hooks->choose_size(resize, err));
    ATL_TRY(compute_guest_check_resize(resize->guest, resize->info->size_bytes, resize->size_bytes, err));
    ATL_TRY(resize->hooks->record(resize, err));
    return resize->hooks->grow(resize, err);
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
    ATL_TRY(resize->hooks->find(resize, err));
    resize->size_bytes = size_bytes > resize->info->size_bytes ? size_bytes : resize->info->size_bytes;
    enum atl_code code = resize->hooks->grow(resize, err);
    compute_guest_end_resize(resize->guest);
    return code;
}
