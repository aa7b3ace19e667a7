/* Public SSH keys, one per line, as in authorized_keys. The form is checked, not the key's numbers. */
#ifndef ATL_PURE_SSH_KEYS_H
#define ATL_PURE_SSH_KEYS_H

#include "pure/formats/lines.h"

/* Returns the keys without empty lines and comment lines. Returns NULL and adds a warning if a line is not a
 * public key. The text lives in the arena of the warnings. */
const char *atl_ssh_keys_read(const void *bytes, size_t size, struct atl_warnings *warnings);

/* Checks the value of a parameter, which may be NULL. Errors: ATL_E_INVALID, naming the parameter. */
enum atl_code atl_ssh_keys_check(const char *name, const char *value, bool url_encoded,
                                 struct atl_error *err);

#endif
