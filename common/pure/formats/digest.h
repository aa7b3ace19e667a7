/*
 * The digest of a configuration file, which clients send back with a change: SHA-1 in lower-case hexadecimal.
 * It detects changes and has no security function. Pure.
 */
#ifndef ATL_PURE_DIGEST_H
#define ATL_PURE_DIGEST_H

#include "pure/base/base.h"
#include "pure/base/error.h"

constexpr int ATL_DIGEST_SIZE = 41; /* with the NUL */

void atl_digest(const char *text, size_t length, char ret_digest[ATL_DIGEST_SIZE]);

/*
 * Checks that the file is unchanged since the client read it. Skips the check if `expected` is NULL or "".
 * Errors: ATL_E_CONFLICT, with the text that clients expect.
 */
enum atl_code atl_digest_check(const char *digest, const char *expected, struct atl_error *err);

#endif
