/* The checks that run before a task starts. */
#ifndef CEPH_RPC_CHECKS_H
#define CEPH_RPC_CHECKS_H

#include "client.h"

/* Refuses the request, or adds to `work` what its task needs. `input` is the message that the task reads. */
typedef enum atl_code ceph_check_fn(struct ceph_client *ceph, const void *input, Atoll__Ceph__V1__Work *work,
                                    struct atl_error *err);

/* removal.c: these add the storages that the removal affects. */
ceph_check_fn ceph_check_pool_removal, ceph_check_file_system_removal;
/* setup.c: this adds the plan. */
ceph_check_fn ceph_check_setup;

#endif
