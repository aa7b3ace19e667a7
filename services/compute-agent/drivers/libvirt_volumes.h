/* The functions of the libvirt driver for saved memory and disk mirrors; see driver.h. */
#ifndef COMPUTE_DRIVERS_LIBVIRT_VOLUMES_H
#define COMPUTE_DRIVERS_LIBVIRT_VOLUMES_H

#include "drivers/driver.h"
#include "drivers/libvirt_api.h"

/* From libvirt.c. The caller frees the domain. */
enum atl_code compute_libvirt_find(void *self, uint32_t vmid, virDomainPtr *ret_domain,
                                   struct atl_error *err);
virConnectPtr compute_libvirt_connection(void *self);
enum atl_code compute_libvirt_fail(struct atl_error *err, const char *what);
/* The same after a failed start of this domain. It names a missing package, if that is the cause. */
enum atl_code compute_libvirt_fail_start(void *self, const char *xml, struct atl_error *err,
                                         const char *what);

/* From libvirt_apparmor.c. Returns the domain's description, or NULL if it has no AppArmor profile. */
char *compute_libvirt_note_images(virDomainPtr domain);
/* Ends the domain's access to the images that it has dropped since that description. */
enum atl_code compute_libvirt_revoke_images(virDomainPtr domain, uint32_t vmid, const char *before,
                                            struct atl_error *err);

/* Call it before a merge. layers is NULL-terminated. */
enum atl_code compute_libvirt_allow_merge(virDomainPtr domain, const char *const *layers,
                                          struct atl_error *err);

extern const struct compute_volume_driver compute_libvirt_volumes;

#endif
