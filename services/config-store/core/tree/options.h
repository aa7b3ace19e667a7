/* Finds the next free guest id, and reads single `key: value` lines. */
#ifndef CONFIG_CORE_TREE_OPTIONS_H
#define CONFIG_CORE_TREE_OPTIONS_H

#include "core/tree/tree.h"
#include "pure/access/acl.h"

/*
 * Returns the lowest free guest id in the range of datacenter.cfg ("next-id: lower=100,upper=1000000"). If
 * requested_id is not 0, returns that id if it is free.
 * Errors: ATL_E_EXISTS "VM 100 already exists"; ATL_E_LIMIT no id is free.
 */
enum atl_code config_next_id(const struct config_tree *tree, uint32_t requested_id, uint32_t *ret_vmid,
                             struct atl_error *err);
/* The same without a requested id. It also skips the ids in `taken`. */
enum atl_code config_next_id_except(const struct config_tree *tree, const struct atl_list *taken,
                                    uint32_t *ret_vmid, struct atl_error *err);

/*
 * Finds `key: value` in a text that Atoll wrote, such as the output of atl_file_plain(). Stops at the first
 * line that begins with '['. Returns false if the key is missing.
 */
bool config_line_value(const char *text, const char *key, char *ret_value, size_t size);

#endif
