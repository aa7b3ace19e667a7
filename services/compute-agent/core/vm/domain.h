/*
 * Inspects and changes a domain that libvirt has described. The functions that only inspect accept NULL,
 * which has no devices. Pure.
 */
#ifndef COMPUTE_CORE_VM_DOMAIN_H
#define COMPUTE_CORE_VM_DOMAIN_H

#include "pure/formats/xml.h" /* IWYU pragma: export */

/* Returns the device of this setting ("net0"), or NULL. */
struct atl_xml *compute_domain_device(const struct atl_xml *domain, const char *name);
bool compute_domain_has(const struct atl_xml *domain, const char *name);
/* Returns the position of the device in the boot order, from 1, or 0. */
uint32_t compute_domain_boot(const struct atl_xml *domain, const char *name);
/* Returns whether the USB device with this name is the host's device at "BUS/DEVICE". */
bool compute_domain_has_usb(const struct atl_xml *domain, const char *name, const char *address);
/* Returns the controller of this type ("scsi", "usb") and number, or NULL. */
const struct atl_xml *compute_domain_controller(const struct atl_xml *domain, const char *type,
                                                uint32_t index);
/* Returns whether an attribute of the element, or of one below it, is this path. */
bool compute_domain_names_path(const struct atl_xml *top, const char *path);
/* Returns the path of COMPUTE_AGENT_SOCKET, or NULL. */
const char *compute_domain_agent_socket(const struct atl_xml *domain);

/* These give the number of I/O threads, the lowest id of one that no device uses, and facts on a virtio-scsi
 * controller. */
uint32_t compute_domain_iothreads(const struct atl_xml *domain);
uint32_t compute_domain_free_iothread(const struct atl_xml *domain);
bool compute_domain_has_controller(const struct atl_xml *domain, uint32_t index);
bool compute_domain_controller_fits(const struct atl_xml *domain, uint32_t index, bool has_iothread,
                                    uint64_t queues);

/* These give the present memory, the start of the highest hotplugged module, and the active processors; 0:
 * none. */
uint64_t compute_domain_memory_mib(const struct atl_xml *domain);
uint64_t compute_domain_top_dimm(const struct atl_xml *domain);
uint64_t compute_domain_vcpus(const struct atl_xml *domain);

/* Returns "net0=1400,net1=0" for the virtio interfaces, or NULL if there is none. */
char *compute_domain_net_mtus(const struct atl_xml *domain, struct atl_arena *arena);
/* Returns the MTU that an interface tells the guest, or 0. */
uint64_t compute_net_guest_mtu(const struct atl_xml *interface);
bool compute_net_is_up(const struct atl_xml *interface);
/* Changes the link of an interface, and returns the interface as XML. */
const char *compute_net_set_link(struct atl_xml *interface, bool is_up, struct atl_arena *arena);

/* Converts the interfaces of old saved memory, which libvirt would attach and limit itself. */
void compute_domain_drop_bridges(struct atl_xml *domain, struct atl_arena *arena);
/* Takes the firmware from `path`, which may be NULL, if the file there has the same name. */
void compute_domain_move_firmware(struct atl_xml *domain, const char *path);

/* Returns a sentence about a package that the domain needs and the node lacks, or NULL. capabilities may be
 * NULL. */
const char *compute_domain_missing_package(const struct atl_xml *domain, const struct atl_xml *capabilities,
                                           bool has_virtiofsd);

#endif
