/*
 * Compiles a container configuration into liblxc settings. Pure: equal inputs give equal bytes.
 * tests/scenario/lxc has recorded results.
 */
#ifndef COMPUTE_CORE_CT_CONFIG_H
#define COMPUTE_CORE_CT_CONFIG_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "atoll/lxc/v1/lxc.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/codec.h"

constexpr int COMPUTE_CT_MEMORY_MIB = 512;
constexpr int COMPUTE_CT_SWAP_MIB = 512;
constexpr int COMPUTE_CT_TTYS = 2;
constexpr int COMPUTE_CPU_PERIOD_US = 100000;
constexpr int COMPUTE_CPU_LIMIT_MAX = 8192;

/* Host capabilities and paths. All pointers are borrowed. */
struct compute_ct_host_info {
    uint32_t vmid;
    unsigned int cgroup_version; /* 1 or 2 */
    const char *cgroup_base;     /* folder of our containers in each hierarchy: "atoll" */
    const char *run_dir;         /* folder of this container at run time: "/run/atoll/lxc/101" */
    uint32_t map_first;          /* host uid of root in an unprivileged container: 100000 */
    uint32_t map_count;          /* 65536 */
    const char *apparmor;        /* profile name; "generated": liblxc creates it; NULL: no AppArmor */
    bool swap_accounting;        /* the kernel can limit swap */
    uint32_t host_cpus;
    const uint32_t *cpus; /* CPUs chosen for `cores`, sorted; NULL: all */
    size_t cpu_count;
};

struct compute_ct_item {
    const char *key;
    const char *value;
};

/* A volume or folder of the host that the container sees. */
struct compute_ct_mount {
    const char *slot;    /* "rootfs", "mp0" */
    const char *volume;  /* volume id, or the host path of a bind mount */
    const char *target;  /* absolute path inside the container */
    const char *options; /* "noatime;nodev", or NULL */
    const char *uid_map; /* see compute_ct_mount_map(); NULL: the ids are not mapped */
    const char *gid_map;
    bool bind;           /* `volume` is a path of the host */
    bool is_host_folder; /* a mount point that shows a folder of the host */
    bool ro;
    bool quota;
    bool keepattrs;
};

struct compute_ct_plan {
    struct compute_ct_item *items; /* in the order in which liblxc must read them */
    size_t count;
    struct compute_ct_mount *mounts; /* rootfs first, and each before those below it */
    size_t mount_count;
    Atoll__Lxc__V1__Mount **binds; /* the mounts with is_host_folder */
    size_t bind_count;
    const char *seccomp; /* text of the file RUN_DIR/seccomp that the items name */
    bool unprivileged;
    Atoll__Lxc__V1__Device **devices;
    size_t device_count;
    char **arguments; /* command line of init if liblxc cannot split it; otherwise NULL */
    size_t argument_count;
    Atoll__Lxc__V1__Process *process;    /* or NULL */
    Atoll__Lxc__V1__HealthProbe *health; /* or NULL */
    char **dhcp;                         /* interfaces for which the host runs a DHCP client */
    size_t dhcp_count;
    char **dhcp6; /* the same for DHCPv6 */
    size_t dhcp6_count;
    bool mknod; /* the host creates device nodes for the container */
    bool debug;
};

/*
 * Compiles a configuration.
 *
 * config     already validated against its table
 * raw        the lxc.* lines of the file, in order; they follow the generated settings and override them
 * ret_plan   lives in the arena
 *
 * Errors, with the field name: ATL_E_INVALID forbidden raw key, duplicate mount path, path outside the root
 * or duplicate interface name.
 */
enum atl_code compute_ct_compile(const Atoll__Lxc__V1__Config *config, const struct atl_line *raw,
                                 size_t raw_count, const struct compute_ct_host_info *host_info,
                                 struct atl_arena *arena, struct compute_ct_plan *ret_plan,
                                 struct atl_error *err);

/* Writes the `key = value` lines of a liblxc configuration file. */
void compute_ct_plan_text(const struct compute_ct_plan *plan, struct atl_buf *out);

/* --- limits, which also apply to a running container --- */

constexpr int COMPUTE_CT_LIMITS_MAX = 8;
struct compute_ct_limit {
    const char *controller; /* "memory", "cpu", "cpuset" */
    const char *file;       /* "memory.max" */
    const char *value;
};

/*
 * Converts the limits to values of cgroup files, in an order that a new cgroup accepts. `limits` has
 * COMPUTE_CT_LIMITS_MAX entries. Returns the number used.
 */
size_t compute_ct_limits(const Atoll__Lxc__V1__Config *config, const struct compute_ct_host_info *host_info,
                         struct atl_arena *arena, struct compute_ct_limit *limits);

/* Memory and swap in bytes, clamped to 0..1 EiB because a file may contain any number. */
int64_t compute_ct_memory_bytes(const Atoll__Lxc__V1__Config *config);
int64_t compute_ct_swap_bytes(const Atoll__Lxc__V1__Config *config);

/* Converts `cpuunits` to shares (cgroup v1, 2..262144) or a weight (v2, 1..10000). */
uint32_t compute_ct_cpu_weight(const Atoll__Lxc__V1__Config *config, unsigned int cgroup_version);

/*
 * Chooses the least used CPUs. On a tie, the lower number wins.
 * load   number of containers on each of the host's `cpus` CPUs; not updated here
 * ret    `cores_needed` entries, sorted on return
 * Returns the number of CPUs chosen, or 0 if no restriction is needed.
 */
size_t compute_ct_choose_cpus(uint32_t cores_needed, const uint32_t *load, uint32_t cpus, uint32_t *ret);

/* Formats sorted CPU numbers as "0-2,5". */
char *compute_ct_cpu_list(const uint32_t *cpus, size_t count, struct atl_arena *arena);

/* Name of the host's side of net[index]: "veth101i0". */
char *compute_ct_veth(uint32_t vmid, uint32_t index, struct atl_arena *arena);

#endif
