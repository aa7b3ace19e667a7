/* Finds the settings that slow a VM. Decision 0059 has the reasons. Results live in the arena. */
#ifndef COMPUTE_CORE_VM_ADVICE_H
#define COMPUTE_CORE_VM_ADVICE_H

#include "atoll/qemu/v1/advice.pb-c.h"
#include "core/vm/config.h"

/* The queues that a virtio interface of a VM with this many processors should have; 0: the default. */
uint32_t compute_advised_queues(uint32_t vcpus);

/* Only then does compute_advise() use its `cpu`. */
bool compute_has_old_processor(const Atoll__Qemu__V1__Config *config);

/* `cpu` is the newest generic model that all nodes can run. */
Atoll__Qemu__V1__ListAdviceReply *compute_advise(const Atoll__Qemu__V1__Config *config, const char *cpu,
                                                 struct atl_arena *arena);

/* Fills in the settings of `ret_change`, and defers all of them. Errors: ATL_E_INVALID. */
enum atl_code compute_advice_to_change(const Atoll__Qemu__V1__Advice *advice, struct atl_arena *arena,
                                       Atoll__Qemu__V1__UpdateConfigRequest *ret_change,
                                       struct atl_error *err);

#endif
