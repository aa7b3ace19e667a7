/*
 * Compares the processor that a running guest sees with the one that it would get from another QEMU. Pure.
 * Features have QEMU's names.
 */
#ifndef COMPUTE_CORE_VM_PROCESSOR_H
#define COMPUTE_CORE_VM_PROCESSOR_H

#include "atoll/qemu/v1/migrate.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int COMPUTE_FEATURES_MAX = 1024;

/* Returns what the guest would lose, such as "lacks the features avx2, bmi2", or NULL. */
const char *compute_processor_find_loss(const Atoll__Qemu__V1__Processor *guest,
                                        const Atoll__Qemu__V1__Processor *offer, struct atl_arena *arena);

/* Checks a description from another node. Errors: ATL_E_INVALID. */
enum atl_code compute_processor_check(const Atoll__Qemu__V1__Processor *guest, struct atl_error *err);
/* Returns the value of QEMU's option -cpu that asks for the features of a checked description. */
const char *compute_processor_option(const Atoll__Qemu__V1__Processor *guest, struct atl_arena *arena);

/* Returns the domain's XML with a comment that holds the processor. */
const char *compute_processor_add_to_domain(const char *xml, const Atoll__Qemu__V1__Processor *guest,
                                            struct atl_arena *arena);
/* Reads that comment. Returns NULL for a domain without it. */
const Atoll__Qemu__V1__Processor *compute_processor_from_domain(const char *xml, struct atl_arena *arena);

#endif
