/* Time-based one-time passwords (RFC 6238), and the otpauth URIs that describe them. */
#ifndef CONFIG_CORE_IDENTITY_TOTP_H
#define CONFIG_CORE_IDENTITY_TOTP_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int CONFIG_TOTP_SECRET_SIZE = 20;

/* Returns the URI of a new factor, in the arena. */
char *config_totp_uri(const char *user, const uint8_t random[CONFIG_TOTP_SECRET_SIZE],
                      struct atl_arena *arena);

/*
 * Checks a code against the current time step and its two neighbours, and returns the step that matches.
 * Errors: ATL_E_INVALID, for the field "totp" if the URI is malformed and for "value" if the code is wrong.
 */
enum atl_code config_totp_check(const char *uri, const char *code, int64_t now, uint64_t *ret_step,
                                struct atl_error *err);

#endif
