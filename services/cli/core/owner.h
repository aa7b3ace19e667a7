/* The owner and the mode of a file that `pct push` or `pct pull` writes. */
#ifndef CLI_CORE_CLI_OWNER_H
#define CLI_CORE_CLI_OWNER_H

#include "pure/base/error.h"

/* Reads "644", "0644" or "0x1a4". Errors: ATL_E_INVALID for the parameter `perms`. */
enum atl_code cli_mode_from_text(const char *text, uint32_t *ret_mode, struct atl_error *err);

/* Reads a numeric id, or finds a name in `accounts`: the text of a passwd or group file, or NULL. */
bool cli_id_from_text(const char *text, const char *accounts, uint32_t *ret_id);

#endif
