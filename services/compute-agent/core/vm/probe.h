/*
 * A boot sector that tests whether a hypervisor can run guests. It enters 64-bit mode, runs instructions that
 * kernels use early (cmpxchg16b, xsave, xrstor), counts to a hundred million and writes a word to the serial
 * port. If KVM only emulates, the first steps fail or the count takes minutes.
 */
#ifndef COMPUTE_CORE_VM_PROBE_H
#define COMPUTE_CORE_VM_PROBE_H

#include "pure/base/base.h"

#define COMPUTE_PROBE_WORD "ATOLL-PROBE-OK"
constexpr int COMPUTE_PROBE_SIZE = 512;
constexpr int COMPUTE_PROBE_VERSION = 1;
constexpr int COMPUTE_PROBE_S = 6;

/* The bytes of the disk to boot from. */
void compute_probe_image(uint8_t image[COMPUTE_PROBE_SIZE]);

#endif
