/* The operations that turn a guest into a template, and that move its volume op->disk to op->storage. */
#ifndef COMPUTE_OPERATION_VOLUMES_H
#define COMPUTE_OPERATION_VOLUMES_H

#include "operation/frame.h"

struct compute_volume_hooks {
    compute_op_step_fn *check_template;
    bool keeps_plain_volumes; /* one that cannot become a base volume stays as it is; clones copy it */
    bool keeps_image_files;   /* a file stays as it is, because the guest cannot use its linked clones */
    /* These change the file in memory. */
    void (*set_volume)(struct compute_op *op, const struct compute_op_volume *volume, const char *volid);
    void (*set_template)(struct compute_op *op);

    compute_op_step_fn *check_move;
    /* Adds the source and the purpose to the request, and copies the volume. */
    enum atl_code (*copy)(struct compute_op *op, Atoll__Storage__V1__CopyVolumeRequest *request,
                          const char **ret_volid, struct atl_error *err);
    /* Writes the file with the copy. The source becomes unused, or is freed when the move settles. */
    enum atl_code (*commit_move)(struct compute_op *op, const char *volid, struct atl_error *err);
    compute_op_step_fn *settle_move;
};

/* With op->disk, the template gets only that base volume. */
extern const struct compute_operation compute_template_operation, compute_move_operation;

#endif
