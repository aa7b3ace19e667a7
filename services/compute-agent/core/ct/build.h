/* Internal state and helpers of the container compiler. */
#ifndef COMPUTE_CORE_CT_BUILD_H
#define COMPUTE_CORE_CT_BUILD_H

#include "core/ct/config.h"

struct compute_ct_build {
    struct atl_arena *arena;
    const Atoll__Lxc__V1__Config *config;
    const struct compute_ct_host_info *host_info;
    const Atoll__Lxc__V1__IdMap *map; /* NULL: privileged */
    struct compute_ct_plan plan;
    size_t item_capacity;
    size_t mount_capacity;
    struct atl_error *err;
};

/* Adds one setting. A NULL value is written as empty, which resets a list. */
void compute_ct_add(struct compute_ct_build *build, const char *key, const char *value);
ATL_PRINTF(3, 4)
void compute_ct_addf(struct compute_ct_build *build, const char *key, const char *format, ...);

enum atl_code compute_ct_build_net(struct compute_ct_build *build);
enum atl_code compute_ct_build_mounts(struct compute_ct_build *build);
enum atl_code compute_ct_build_devices(struct compute_ct_build *build);
void compute_ct_build_environment(struct compute_ct_build *build);
enum atl_code compute_ct_build_process(struct compute_ct_build *build, bool has_raw_command);
/* Returns the program of process 1 with its arguments, or NULL for /sbin/init. */
const char *atl_command_line(struct compute_ct_build *build);
void compute_ct_build_limits(struct compute_ct_build *build);

/* Escapes a path for fstab(5): spaces, tabs, backslashes and '#' become octal escapes. */
char *compute_ct_escape_path(struct atl_arena *arena, const char *path);

/* True if Atoll must not edit the files inside the guest. */
bool compute_ct_unmanaged(const Atoll__Lxc__V1__Config *config);

#endif
