/* Reads the PCI and USB devices of the host from sysfs. Texts and lists live in the arena. */
#ifndef COMPUTE_VM_HARDWARE_HOST_H
#define COMPUTE_VM_HARDWARE_HOST_H

#include "core/hardware/catalog.h"
#include "pure/formats/xml.h"

#define COMPUTE_PCI_DEVICES "/sys/bus/pci/devices"
#define COMPUTE_USB_DEVICES "/sys/bus/usb/devices"

/* Lists the names in a folder, sorted and NULL-terminated. A missing folder is empty. */
const char **compute_host_list(const char *folder, struct atl_arena *arena);
/* Returns FOLDER/DEVICE/NAME without its last line end, or NULL. */
char *compute_host_read(const char *folder, const char *device, const char *name, struct atl_arena *arena);
/* The same as a decimal number, or 0. */
int64_t compute_host_number(const char *folder, const char *device, const char *name);

/* Returns the last part of the target of a PCI device's link, such as "driver", or NULL. */
const char *compute_host_pci_link(const char *address, const char *name, struct atl_arena *arena);
/* Returns -1 if the device is in no IOMMU group. */
int64_t compute_host_iommu_group(const char *address);
/* Returns the first address of "01:00.0;01:00.1" or "01:00" in full: "0000:01:00.0". */
const char *compute_host_pci_first(const char *addresses, struct atl_arena *arena);
/* Lists the full addresses. One without a function stands for all functions. Errors: ATL_E_ABSENT. */
enum atl_code compute_host_find_pci(const char *addresses, struct atl_arena *arena, const char **ret_list,
                                    struct atl_error *err);
/*
 * Finds a USB device by id ("046d:c52b"), by port ("1-2"), or by both; the other is NULL. Returns
 * "BUS/DEVICE". Errors: ATL_E_ABSENT.
 */
enum atl_code compute_host_find_usb(const char *id, const char *port, struct atl_arena *arena,
                                    const char **ret_address, struct atl_error *err);
/*
 * The same for the setting usbN, whose mapping is in `mappings`.
 * Errors: ATL_E_ABSENT the device is not plugged in; ATL_E_STATE the mapping or its entry is missing.
 */
enum atl_code compute_host_find_usb_of(const Atoll__Qemu__V1__Usb *usb,
                                       const struct compute_catalog *mappings, const char *node,
                                       const char **ret_address, struct atl_error *err);

struct compute_usb_arrival {
    const char *name;    /* "usb0"; NULL ends a list */
    const char *address; /* "BUS/DEVICE" */
};
/* Lists the USB devices of a VM that the node has, but that its running domain lacks. */
const struct compute_usb_arrival *compute_host_list_usb_arrivals(const Atoll__Qemu__V1__Config *config,
                                                                 const struct compute_catalog *mappings,
                                                                 const char *node,
                                                                 const struct atl_xml *domain);
/* Returns a hash that changes when a USB device comes, goes or gets another number. */
uint64_t compute_host_hash_usb(void);
/*
 * Checks that the hardware still matches an entry of a mapping. Returns the result of the two functions
 * above, or the folder. Errors: ATL_E_ABSENT; ATL_E_STATE another device is in its place.
 */
enum atl_code compute_host_find_place(enum compute_catalog_kind kind, const struct compute_place *place,
                                      struct atl_arena *arena, const char **ret_found, struct atl_error *err);

#endif
