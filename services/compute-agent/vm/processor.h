/*
 * Asks QEMU for the processor of an x86 guest (core/vm/processor.h). The functions block. Their results live
 * in the arena. Errors: ATL_E_IO QEMU has refused; those of the driver.
 */
#ifndef COMPUTE_VM_PROCESSOR_H
#define COMPUTE_VM_PROCESSOR_H

#include "core/vm/processor.h"
#include "vm/task.h"

/* A QEMU that runs on this node. */
struct compute_processor_domain {
    const struct compute_driver *driver;
    void *hypervisor;
    uint32_t vmid;
    struct atl_arena *arena;
};

/* True if the driver can tell the guest's processor. QEMU emulates other architectures alike on all hosts. */
bool compute_processor_is_readable(const struct compute_driver *driver,
                                   const Atoll__Qemu__V1__Config *config);
struct compute_processor_domain compute_processor_domain_of(struct compute_vm_task *worker);

/* Reads the processor that the guest sees. */
enum atl_code compute_processor_read(const struct compute_processor_domain *domain,
                                     Atoll__Qemu__V1__Processor **ret_guest, struct atl_error *err);
/* Reads only `unavailable`, which is quicker. */
enum atl_code compute_processor_read_unavailable(const struct compute_processor_domain *domain,
                                                 Atoll__Qemu__V1__Processor *processor,
                                                 struct atl_error *err);
/*
 * Compares a QEMU that is to continue the guest with the processor that the guest has had. *ret_loss: as from
 * compute_processor_find_loss().
 */
enum atl_code compute_processor_compare(const struct compute_processor_domain *domain,
                                        const Atoll__Qemu__V1__Processor *guest, const char **ret_loss,
                                        struct atl_error *err);
/*
 * Starts a QEMU without a guest, and reads how much of the guest's processor this node provides. accel: the
 * node's. Further errors: those of atl_process_run().
 */
enum atl_code compute_processor_probe(const Atoll__Qemu__V1__Processor *guest, const char *accel,
                                      struct atl_arena *arena, Atoll__Qemu__V1__Processor **ret_offer,
                                      struct atl_error *err);

#endif
