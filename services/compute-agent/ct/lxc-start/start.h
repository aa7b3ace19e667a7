/* Shared functions of atoll-lxc-start. */
#ifndef COMPUTE_CT_LXC_START_START_H
#define COMPUTE_CT_LXC_START_START_H

#include <sys/types.h>

#include "atoll/lxc/v1/helper.pb-c.h"
#include "pure/base/error.h"
#include "task/task.h"

constexpr int COMPUTE_CT_HELPER_TASK_TYPES = 1;
extern const struct atl_task_type compute_ct_helper_task_types[COMPUTE_CT_HELPER_TASK_TYPES];

/* Mounts, sets up and starts. The process is in another mount namespace afterwards. */
enum atl_code compute_ct_start_container(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err);

/*
 * Removes the cgroup and its children from every hierarchy, if they are empty. With cgroup v1 a monitor
 * cannot remove its own cgroup while it exits.
 */
void compute_ct_cgroup_remove(const char *name);
/* Shortens liblxc's moves between cgroups. Returns a child for compute_ct_end_child(), or -1. */
pid_t compute_ct_warm_cgroups(void);

/* Remembers lxc.init.groups for the start; groups.c has the reason. Errors: ATL_E_LIMIT. */
struct lxc_container;
enum atl_code compute_ct_read_init_groups(struct lxc_container *container, struct atl_error *err);

/* Writes a run file in one step and prints it. Errors: ATL_E_STATE the container has ended; ATL_E_IO. */
enum atl_code compute_ct_run_file(const char *path, pid_t init, pid_t *ret_monitor, struct atl_error *err);

/*
 * A companion is a process that serves one container until its monitor exits. Fork it before the volumes are
 * mounted, so that it does not keep them busy. It waits for compute_ct_companion_release(), and then calls fn
 * with a pidfd of the monitor. keep_fd (-1: none) becomes its descriptor COMPUTE_CT_COMPANION_FD.
 */
constexpr int COMPUTE_CT_COMPANION_FD = 3;
typedef void compute_ct_companion_fn(const Atoll__Lxc__V1__StartSpec *spec, int monitor_fd);
enum atl_code compute_ct_companion_fork(const Atoll__Lxc__V1__StartSpec *spec, compute_ct_companion_fn *fn,
                                        int keep_fd, int *ret_fd, struct atl_error *err);
/* fd: from compute_ct_companion_fork(), or -1. If the caller closes it without this call, the companion
 * exits. */
void compute_ct_companion_release(int fd, pid_t monitor);

/* These fork the companions for features=mknod and host-managed DHCP, if the container needs them. */
enum atl_code compute_ct_mknod_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd,
                                    struct atl_error *err);
enum atl_code compute_ct_dhcp_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd, struct atl_error *err);

enum atl_code compute_ct_health_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd,
                                     struct atl_error *err);

/* --- process 1 (process.c, end.c) --- */

/* Creates the working folder, and adds the user to FOLDER/config. Call it after the volumes are mounted. */
enum atl_code compute_ct_prepare_process(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err);

/*
 * An application with DHCP waits in liblxc's last hook until it has its addresses. The monitor answers nobody
 * yet, so the hook names the processes in a file, which also releases the companions.
 */
struct compute_ct_run;
bool compute_ct_awaits_address(const Atoll__Lxc__V1__StartSpec *spec);
void compute_ct_add_address_hook(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container);
int compute_ct_addresses_main(const char *folder, const char *log_folder, char *interfaces);
bool compute_ct_read_waiting(const Atoll__Lxc__V1__StartSpec *spec, struct compute_ct_run *ret_run);
/* Returns the id of process 1, or at most 0 if there is none. */
pid_t compute_ct_find_init(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container);

/* Makes the monitor write the log and record the end. spec must live as long as the monitor. */
void compute_ct_record_output(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container);
/* Waits until an application has become idle, for at most 3 s, or for the spec's probation. */
bool compute_ct_survives(const Atoll__Lxc__V1__StartSpec *spec, pid_t init);
/* Waits for the monitor of a container that has ended, and fails with its exit code. */
enum atl_code compute_ct_fail_ended(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err);

/* The whole life of the DHCPv6 client of an interface in this network namespace. */
[[noreturn]] void compute_ct_dhcp6_main(const char *interface);

/* Runs a command whose words contain no spaces. It splits the line in place. */
bool compute_ct_run_line(char *line, struct atl_error *err);

/* The MTU of an interface without that setting. bridge may be NULL. */
int compute_ct_bridge_mtu(const char *bridge);

/*
 * Creates the nodes of the devices below FOLDER/dev, and adds the rules for them and for the devices of
 * volumes with quotas to the container's settings. Call it after the volumes are mounted.
 */
enum atl_code compute_ct_pass_devices(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                                      struct atl_error *err);

/* Starts atoll-lxc-plug, which then works beside liblxc. *ret_pid stays 0 without ports. Errors: ATL_E_IO. */
enum atl_code compute_ct_ports_begin(const Atoll__Lxc__V1__StartSpec *spec, pid_t *ret_pid,
                                     struct atl_error *err);
void compute_ct_end_child(pid_t pid);
/* Copies the warnings of sdn-agent into the task's log. */
void compute_ct_ports_log(struct atl_task *task, const Atoll__Lxc__V1__StartSpec *spec);
/* Makes liblxc run the hook atoll-lxc-await before init, at the start and at each reboot. */
enum atl_code compute_ct_add_ports(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                                   struct atl_error *err);
/* Returns true and sets the error if atoll-lxc-plug has failed the start. */
bool compute_ct_ports_failed(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err);

/* False if lxcfs does not answer. Then a container sees the host's figures in /proc. */
bool compute_ct_has_lxcfs(void);
/* Adds the mounts of lxcfs and the hook for a reboot to the container's settings. */
void compute_ct_add_extras(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container);
/*
 * liblxc's hook after a stop. It returns false to turn a reboot into a stop if the settings have changed
 * since the start; see compute_ct_note_change().
 */
bool compute_ct_may_reboot(const char *folder);

/* Changes a running container. The process is in other namespaces afterwards. */
enum atl_code compute_ct_hotplug(const Atoll__Lxc__V1__HotplugSpec *spec, struct atl_error *err);

#endif
