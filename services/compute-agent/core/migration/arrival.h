/*
 * Turns the file that Proxmox VE sends through a tunnel into that of a guest here. The text is not trusted.
 * The caller checks the result like the settings of a creation. Pure.
 */
#ifndef COMPUTE_CORE_MIGRATION_ARRIVAL_H
#define COMPUTE_CORE_MIGRATION_ARRIVAL_H

#include "atoll/remote/v1/tunnel.pb-c.h"
#include "core/ct/doc.h"
#include "core/vm/config.h"

/*
 * Both leave out the lock, and add the tunnel's volumes that the file does not name as unused ones. A VM
 * loses its snapshots and pending changes. Errors: ATL_E_INVALID a setting is unknown or invalid, or it names
 * a volume that is neither from the tunnel nor an ISO image.
 */
enum atl_code compute_arrival_read_vm(const Atoll__Remote__V1__AdmitRequest *arrival, struct atl_arena *arena,
                                      struct compute_file *ret_file, struct atl_error *err);
enum atl_code compute_arrival_read_ct(const Atoll__Remote__V1__AdmitRequest *arrival, struct atl_arena *arena,
                                      struct compute_ct_doc *ret_doc, struct atl_error *err);

/* Returns the text of a guest's file with another id for one volume. */
char *compute_arrival_rename(const char *text, const char *volid, const char *new_volid,
                             struct atl_arena *arena);

#endif
