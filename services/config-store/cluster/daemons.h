/* Starts and stops etcd, corosync and qdevice through systemd or runit. */
#ifndef CONFIG_CLUSTER_DAEMONS_H
#define CONFIG_CLUSTER_DAEMONS_H

#include <sys/types.h>

#include "cluster/node_files.h"

enum config_daemon_action {
    CONFIG_DAEMON_UP,      /* start */
    CONFIG_DAEMON_DOWN,    /* stop, and wait until it has exited */
    CONFIG_DAEMON_RESTART, /* restart without waiting */
    CONFIG_DAEMON_OFF,     /* stop without waiting */
};

/*
 * name: "etcd", "corosync" or "qdevice". Blocks for up to 15 s, or two minutes in a task.
 * Errors: ATL_E_UNAVAILABLE runit did not carry out the action; with systemd, those of atl_process_run().
 */
enum atl_code config_daemon_set(const struct config_node_files *node_files, const char *name,
                                enum config_daemon_action action, struct atl_error *err);
/* Asks for the start or the stop of a service such as "atoll-site-agent", and does not wait for it. */
enum atl_code config_service_switch(const char *supervisor, const char *name, bool is_on,
                                    struct atl_error *err);
/* Returns 0 if the daemon is not running, and always with systemd. */
pid_t config_daemon_pid(const struct config_node_files *node_files, const char *name);
/* Reads a pid file. Returns 0 if it is missing or holds no number. */
pid_t config_read_pid(const char *path);

#endif
