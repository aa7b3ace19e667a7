/* Random bytes from the kernel, suitable for keys. Part of the library atl_os. */
#ifndef ATL_IO_RANDOM_H
#define ATL_IO_RANDOM_H

#include "pure/base/base.h"

/* Fills the whole buffer, or returns false and sets errno. Blocks only early in the boot, until the kernel's
 * generator is seeded. Thread-safe. */
[[nodiscard]] bool atl_random_bytes(void *bytes, size_t size);
/* For callers that cannot report an error: aborts the program on failure. */
void atl_random_bytes_or_abort(void *bytes, size_t size);

constexpr int ATL_UUID_SIZE = 37; /* with the NUL */
/* Writes a UUID of version 4, and returns `text`. */
char *atl_random_uuid(char text[ATL_UUID_SIZE]);

#endif
