/*
 * The previews of the operations of snapshots.h. They run the operation's check, and change the guest's file
 * only in memory.
 */
#ifndef COMPUTE_OPERATION_PREVIEW_H
#define COMPUTE_OPERATION_PREVIEW_H

#include "operation/snapshots.h"

struct compute_op_preview {
    struct compute_op *op;
    const struct atl_message *table; /* of the settings */
    const ProtobufCMessage *(*config)(struct compute_op *op);
    const char *const *(*volumes)(struct compute_op *op); /* all that the file names; NULL-terminated */
    /* For a rollback. */
    bool runs, starts, is_for_good;
    const char *keeps_current_as; /* may be NULL */
};

enum atl_code compute_op_preview_deletion(const struct compute_op_preview *view, struct atl_error *err);
enum atl_code compute_op_preview_rollback(const struct compute_op_preview *view, struct atl_error *err);

#endif
