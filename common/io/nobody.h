/* For programs that parse untrusted input. */
#ifndef ATL_IO_NOBODY_H
#define ATL_IO_NOBODY_H

#include "pure/base.h"

/* Makes this process the user nobody, without capabilities, for good. Sets errno if it fails. */
ATL_MUST_CHECK bool atl_become_nobody(void);

#endif
