/* Decides whether the releases of two clusters may share a link. Pure. */
#ifndef SITE_CORE_RELEASE_H
#define SITE_CORE_RELEASE_H

#include "pure/base/error.h"

/*
 * Accepts equal and neighbouring releases. own: "0.4.1". repoid: "atoll-0.3.0", as a node of the site gives
 * it. Errors: ATL_E_STATE; the text names the release to install first, and the cluster that needs it.
 */
enum atl_code site_release_check(const char *own, const char *repoid, struct atl_error *err);

#endif
