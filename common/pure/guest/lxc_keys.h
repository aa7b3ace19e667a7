/* The raw lxc.* keys that a container configuration may contain. Pure. */
#ifndef ATL_LXC_KEYS_H
#define ATL_LXC_KEYS_H

#include "pure/base/base.h"

bool atl_lxc_key_is_allowed(const char *key);

#endif
