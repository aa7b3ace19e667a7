/* The LUNs of the storage's `portal` and `target`, reached without the kernel. libiscsi is loaded at its
 * first use. */
#ifndef WORKER_DRIVERS_ISCSI_H
#define WORKER_DRIVERS_ISCSI_H

#include "core/iscsi.h"
#include "drivers/driver.h"

/* Checks both settings. Errors: ATL_E_INVALID. */
enum atl_code worker_iscsi_read_portal(const struct worker_call *call, struct worker_portal *ret_portal,
                                       struct atl_error *err);

/* The target grants its LUNs by this name, so QEMU uses it too. */
const char *worker_iscsi_initiator(const struct worker_call *call);
/* Fails unless the LUN has this unit serial number. */
enum atl_code worker_iscsi_check_serial(struct worker_call *call, unsigned int lun, const char *serial,
                                        struct atl_error *err);

/* Logs in to the target, and out again. */
worker_verb_fn worker_iscsi_probe;
/* Adds the targets of the portal to the reply, with libiscsi or else with iscsiadm. */
worker_verb_fn worker_iscsi_scan;

/* Returns iscsi://HOST:PORT/TARGET/LUN. Give it as the volume's path: compute-agent finds the disk in a
 * domain by it. */
char *worker_iscsi_url(const struct worker_call *call, unsigned int lun);

/*
 * The verb `activate` for the request's volume, which is this LUN: QEMU gets a network source, and other
 * programs an export. worker_export_stop() deactivates it.
 */
enum atl_code worker_iscsi_activate_lun(struct worker_call *call, unsigned int lun, uint64_t size_bytes,
                                        struct atl_error *err);

#endif
