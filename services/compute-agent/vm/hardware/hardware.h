/* The methods for mappings, custom CPU models, QEMU's capabilities and the devices of the host. */
#ifndef COMPUTE_VM_HARDWARE_HARDWARE_H
#define COMPUTE_VM_HARDWARE_HARDWARE_H

#include "atoll/hardware/v1/hardware.atl.h"
#include "compute.h"
#include "core/hardware/catalog.h"

struct compute_hardware {
    struct compute_agent *compute;
    struct compute_hypervisor *hypervisor; /* its threads run the calls that may block */
    struct atl_edits *edits;
    char *help[2]; /* cached output of `-cpu help` and `-machine help`, or NULL */
    atl_ns help_read_at[2];
};

struct compute_hardware *compute_hardware_open(struct compute_agent *compute,
                                               struct compute_hypervisor *hypervisor);
/* Call it after each batch of changes to the tree cache. */
void compute_hardware_on_batch(struct compute_hardware *hardware);
void compute_hardware_close(struct compute_hardware **hardware); /* close the hypervisor first */

/* Reads a catalog from the tree cache. */
struct compute_catalog compute_catalog_load(const struct compute_agent *compute,
                                            enum compute_catalog_kind kind, struct atl_arena *arena);
/* True if the caller has a Mapping privilege on the entry. */
bool compute_catalog_may_see(const struct compute_agent *compute, struct atl_request *request,
                             enum compute_catalog_kind kind, const char *id);

/* Starts the change of a mapping or a CPU model, and answers the request. */
void compute_catalog_edit(struct compute_hardware *hardware, struct atl_request *request,
                          const ProtobufCMessage *input);
/* The same for a CPU model, unless the node's QEMU lacks one of its new flags. */
void compute_capabilities_edit_model(struct atl_request *request, const ProtobufCMessage *input, void *user);

void compute_capabilities_serve(struct compute_hardware *hardware);
void compute_hardware_pci(struct compute_hardware *hardware, struct atl_request *request,
                          const Atoll__Hardware__V1__PciRequest *in);
enum atl_code compute_hardware_mdev(struct compute_hardware *hardware, struct atl_request *request,
                                    const Atoll__Hardware__V1__PciDeviceRequest *in, struct atl_error *err);
void compute_hardware_usb(struct compute_hardware *hardware, struct atl_request *request,
                          const Atoll__Hardware__V1__NodeRequest *in);

#endif
