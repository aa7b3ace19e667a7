/* Places the variable store of the firmware on an EFI disk. Pure. */
#ifndef COMPUTE_CORE_VM_EFI_STORE_H
#define COMPUTE_CORE_VM_EFI_STORE_H

#include "pure/base/base.h"

constexpr int COMPUTE_EFI_DISK_MAX = 64 << 20;

/*
 * The firmware needs the store at the end of the disk. A new disk is all zeros and gets `template`. A disk
 * that a storage has rounded up has its store further ahead. Returns true if it has changed the disk.
 */
bool compute_efi_store_place(uint8_t *disk, size_t disk_size, const uint8_t *template, size_t store_size);

#endif
