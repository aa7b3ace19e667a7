/* For programs that parse untrusted input. */
#ifndef ATL_IO_NOBODY_H
#define ATL_IO_NOBODY_H

#include <sys/types.h>

#include "pure/base/base.h"

/* Makes this process the user nobody, without capabilities, for good. Sets errno if it fails. */
[[nodiscard]] bool atl_become_nobody(void);
/* The same for another id, which also becomes the only group. */
[[nodiscard]] bool atl_become_user(uid_t id);

#endif
