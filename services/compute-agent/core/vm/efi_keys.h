/* Copies Microsoft's certificates of 2023 from the firmware's variable store into that of a VM. Pure. */
#ifndef COMPUTE_CORE_VM_EFI_KEYS_H
#define COMPUTE_CORE_VM_EFI_KEYS_H

#include "pure/base/error.h"

constexpr int COMPUTE_EFI_CERTIFICATES = 4;

struct compute_efi_enrolment {
    const char *added[COMPUTE_EFI_CERTIFICATES]; /* the names; static */
    size_t count;
};

/*
 * Appends new versions of the variables KEK and db to `store`. Both stores have `size` bytes. The old
 * versions stay in force until compute_efi_keys_commit(), so a write that is interrupted loses nothing.
 * Errors: ATL_E_ABSENT the firmware lacks a certificate; ATL_E_STATE the VM's store is damaged or has no
 * keys; ATL_E_LIMIT it is full. The store must then be discarded.
 */
enum atl_code compute_efi_keys_append(uint8_t *store, const uint8_t *firmware, size_t size,
                                      struct compute_efi_enrolment *ret_enrolment, struct atl_error *err);
/* Returns the name of a certificate of 2023 that the store lacks, or NULL. */
const char *compute_efi_keys_find_missing(const uint8_t *store, size_t size);
/* Marks all but the last version of both variables as deleted. */
void compute_efi_keys_commit(uint8_t *store, size_t size);

#endif
