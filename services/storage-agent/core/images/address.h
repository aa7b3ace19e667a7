/* Decides whether a download may connect to an address. */
#ifndef STORAGE_CORE_IMAGES_ADDRESS_H
#define STORAGE_CORE_IMAGES_ADDRESS_H

#include "pure/base/error.h"

/*
 * Public addresses are allowed. Loopback, link-local, private and reserved addresses, and those of the node
 * itself, must be in `allow`, the option download-allow (NULL: empty). Its word "private" stands for the
 * private networks, without the node's own addresses.
 * Errors: ATL_E_DENIED, with the command that allows the address.
 */
enum atl_code storage_address_check(const char *address, bool is_own, const char *allow,
                                    struct atl_error *err);

#endif
