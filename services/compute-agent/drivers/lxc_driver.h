/*
 * The driver interface for containers. lxc.h documents the corresponding functions of the LXC driver.
 * `running`, `list`, `limits`, `cpu_load`, `use`, `freeze` and `interfaces` are fast and may be called in the
 * loop. The others block and are for task workers.
 */
#ifndef COMPUTE_DRIVERS_LXC_DRIVER_H
#define COMPUTE_DRIVERS_LXC_DRIVER_H

#include "drivers/lxc.h"

struct compute_ct_driver {
    const char *name;
    /* The helper program that runs the task "vzstart". NULL: a normal worker of the agent runs it. */
    const char *start_program;
    /* agent: true in the agent, which sets the number of generated fake guests. Workers load that number. */
    enum atl_code (*open)(const char *run_dir, bool agent, uint32_t fakes, struct compute_ct_host *ret_host,
                          struct atl_error *err);
    void (*close)(struct compute_ct_host *host);

    /* Lists the ids that may be running, in the arena. Confirm each with running(). */
    size_t (*list)(const struct compute_ct_host *host, struct atl_arena *arena, uint32_t **ret_ids);
    /* If ret_run->monitor is 0, there is no process to watch: only polling detects the stop. */
    bool (*running)(const struct compute_ct_host *host, uint32_t vmid, struct compute_ct_run *ret_run);
    enum atl_code (*start)(const struct compute_ct_host *host, uint32_t vmid,
                           const struct compute_ct_plan *plan, Atoll__Lxc__V1__StartSpec *spec,
                           struct atl_error *err);
    enum atl_code (*stop)(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err);
    enum atl_code (*shutdown)(const struct compute_ct_host *host, uint32_t vmid, int halt_signal,
                              atl_ns timeout, bool (*stopped)(void *), void *user, struct atl_error *err);
    enum atl_code (*freeze)(const struct compute_ct_host *host, uint32_t vmid, bool frozen,
                            struct atl_error *err);
    enum atl_code (*limits)(const struct compute_ct_host *host, uint32_t vmid,
                            const Atoll__Lxc__V1__Config *config,
                            const struct compute_ct_host_info *host_info, struct atl_error *err);
    enum atl_code (*unpack)(const struct compute_ct_host *host, uint32_t vmid,
                            Atoll__Lxc__V1__UnpackSpec *spec, struct atl_buf *report, struct atl_error *err);
    enum atl_code (*grow)(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                          const char *path, bool running, struct atl_error *err);
    /* Both are NULL if the driver touches no file system. */
    enum atl_code (*grow_check)(const char *path, uint64_t growth, bool running, struct atl_error *err);
    enum atl_code (*grow_undo)(const char *path, uint64_t old_bytes, struct atl_error *err);
    /* These three are NULL if the driver runs no processes. */
    enum atl_code (*hotplug)(const struct compute_ct_host *host, uint32_t vmid,
                             const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err);
    enum atl_code (*quiesce)(const struct compute_ct_host *host, uint32_t vmid, const char *slot,
                             enum compute_ct_quiesce step, struct atl_error *err);
    enum atl_code (*frozen_wait)(const struct compute_ct_host *host, uint32_t vmid, struct atl_error *err);
    void (*clean)(const struct compute_ct_host *host, uint32_t vmid);
    void (*cpu_load)(const struct compute_ct_host *host, uint32_t vmid, uint32_t *load);
    void (*use)(const struct compute_ct_host *host, uint32_t vmid, const struct compute_ct_run *run,
                const uint32_t *nets, size_t net_count, struct compute_ct_usage *ret_use);
    /* NULL if `use` has the figures of the disk. */
    bool (*space)(const struct compute_ct_run *run, struct compute_ct_space *ret_space);
    enum atl_code (*interfaces)(const struct compute_ct_run *run, struct atl_arena *arena,
                                Atoll__Lxc__V1__GetInterfacesReply *reply, struct atl_error *err);
};

extern const struct compute_ct_driver compute_ct_real_driver; /* "lxc" */

/* Returns the driver with this name, or NULL. */
const struct compute_ct_driver *compute_ct_driver_find(const char *name);

#endif
