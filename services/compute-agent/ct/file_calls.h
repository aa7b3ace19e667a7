/* Makes the agent's calls to the file systems of guests and storages in threads, because these calls may
 * hang. */
#ifndef COMPUTE_CT_FILE_CALLS_H
#define COMPUTE_CT_FILE_CALLS_H

#include "ct/ct.h"

void compute_ct_file_calls_open(struct compute_ct_module *module);
void compute_ct_file_calls_close(struct compute_ct_module *module);

/* Begins to renew guest->space, unless an earlier call is still under way. */
void compute_ct_measure_space(struct compute_ct_guest *guest);

/*
 * Opens a regular file for reading, and calls fn from the loop, or at once. fn borrows the descriptor. If fd
 * is -1, `cause` says why; that also happens if the file system does not answer within 10 s. It holds the
 * request meanwhile, so nothing else may answer it.
 */
typedef void compute_ct_opened_fn(int fd, const char *cause, void *user);
void compute_ct_open_file(const struct compute_ct_module *module, struct atl_request *request,
                          const char *path, compute_ct_opened_fn *fn, void *user);

#endif
