/*
 * Grows a volume of a VM or a container. A volume cannot shrink again, so a repair completes an interrupted
 * resize from its record.
 */
#ifndef COMPUTE_OPERATION_RESIZE_H
#define COMPUTE_OPERATION_RESIZE_H

#include "guest/task_volumes.h"

struct compute_resize;
typedef enum atl_code compute_resize_step_fn(struct compute_resize *resize, struct atl_error *err);

struct compute_resize_hooks {
    compute_resize_step_fn *find;        /* sets `info`; refuses a setting that cannot grow */
    compute_resize_step_fn *choose_size; /* sets `size_bytes` from the request */
    compute_resize_step_fn *record;      /* from then on, a repair completes the resize */
    compute_resize_step_fn *grow;        /* the volume and its user; writes the size to the guest's file */
};

/* Each kind embeds it as its first member. Pointers are borrowed. */
struct compute_resize {
    const struct compute_resize_hooks *hooks;
    struct compute_guest_task *guest;
    const Atoll__Storage__V1__VolumeInfo *info;
    uint64_t size_bytes;
};

enum atl_code compute_resize_run(struct compute_resize *resize, struct atl_error *err);
/* The repair. size_bytes is from the record. */
enum atl_code compute_resize_complete(struct compute_resize *resize, uint64_t size_bytes,
                                      struct atl_error *err);

#endif
