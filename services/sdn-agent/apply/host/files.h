/* Reads the host's interfaces file with its sourced files, for sdn-agent and atoll-network-apply. */
#ifndef SDN_APPLY_HOST_FILES_H
#define SDN_APPLY_HOST_FILES_H

#include "core/host/check.h"

/* In RUN/network-apply: holds the pid of the process that runs ifdown and ifup. */
#define SDN_CHANGING_FILE "changing"

/*
 * Reads the interfaces file and its sourced files into `file`. A missing file counts as empty.
 * Errors: ATL_E_LIMIT, ATL_E_INVALID, ATL_E_IO.
 */
enum atl_code sdn_read_interfaces(const char *path, struct atl_arena *arena, struct sdn_file *file,
                                  struct atl_error *err);

/* Like sdn_read_interfaces(), with the text, which is "" for a missing file. ATL_E_INVALID: it is not text.
 */
enum atl_code sdn_host_load(const char *path, struct atl_arena *arena, struct sdn_host_config **ret_config,
                            struct atl_error *err);
/* The same for a text that is to become the file at `path`. */
enum atl_code sdn_host_parse(const char *path, const char *text, struct atl_arena *arena,
                             struct sdn_host_config **ret_config, struct atl_error *err);

/* Returns PATH.new if changes are staged there, and NULL otherwise. */
const char *sdn_host_find_staged(const char *path, struct atl_arena *arena);

/* True while ifdown or ifup runs. sdn-agent must then leave the host's bridges alone. */
bool sdn_host_is_changing(const char *run_dir);

#endif
