/* Warnings about a guest's file in answers. Only a caller with VM.Audit on the guest gets them. */
#ifndef COMPUTE_GUEST_FILE_WARNINGS_H
#define COMPUTE_GUEST_FILE_WARNINGS_H

#include "compute.h"
#include "pure/base/buf.h"

/* text: the file after a change; NULL: the current file. */
void compute_warn_about_file(const struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                             const struct atl_buf *text);

#endif
