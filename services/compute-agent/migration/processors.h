/* Predicts which nodes cannot provide the processor of a running VM. */
#ifndef COMPUTE_MIGRATION_PROCESSORS_H
#define COMPUTE_MIGRATION_PROCESSORS_H

#include "atoll/qemu/v1/migrate.pb-c.h"
#include "vm/vm.h"

struct compute_processor_verdict {
    const char *node; /* NULL ends a list */
    const char *loss; /* as from compute_processor_find_loss() */
};

/*
 * Asks the nodes of the list, sets their `loss`, and calls `then`, possibly at once. The request gets a
 * warning for each node that gives no answer. The list must live as long as the request.
 */
void compute_move_compare_processors(struct compute_vm_module *qemu, struct atl_request *request,
                                     uint32_t vmid, struct compute_processor_verdict *verdicts,
                                     void (*then)(void *user), void *user);

/* The target's side: Migration.OfferProcessor. */
enum atl_code compute_move_offer_processor(struct compute_vm_module *qemu, struct atl_request *request,
                                           const Atoll__Qemu__V1__Processor *guest, struct atl_error *err);

#endif
