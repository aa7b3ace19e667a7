/* Finds the hardware addresses and the fixed IP addresses in the file of a guest. */
#ifndef CONFIG_CORE_VIEW_ADDRESSES_H
#define CONFIG_CORE_VIEW_ADDRESSES_H

#include "pure/base/buf.h"

/*
 * Appends the addresses of the lines netN and ipconfigN, separated by commas and without prefix lengths.
 * text is the output of atl_file_plain(); snapshots and pending changes are ignored.
 */
void config_addresses_read(const char *text, struct atl_buf *macs, struct atl_buf *ips);

#endif
