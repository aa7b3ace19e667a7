/*
 * The header of a VM's saved memory, in the format that libvirt restores: a fixed part and the domain XML.
 * QEMU's migration stream follows it. Pure.
 */
#ifndef COMPUTE_CORE_VM_MEMORY_IMAGE_H
#define COMPUTE_CORE_VM_MEMORY_IMAGE_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/formats/xml.h"

constexpr int COMPUTE_MEMORY_XML_AT = 92;
constexpr int COMPUTE_MEMORY_HEADER_MAX = 1 << 20;

/* Returns the domain without the arguments that an incoming migration has left in it. */
const char *compute_memory_domain(struct atl_xml *domain, struct atl_arena *arena);
void compute_memory_header(const char *xml, struct atl_buf *out);

/* The size of a volume for this much memory. Pages that the guest changes during the save are sent again. */
uint64_t compute_memory_volume_bytes(uint64_t memory_bytes);
/* Must the guest be paused, so that the save ends and fits into its volume? */
bool compute_memory_must_pause(uint64_t memory_bytes, uint64_t sent_bytes, uint64_t rounds);

#endif
