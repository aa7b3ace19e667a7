/* The methods that VMs and containers both have. Results live in the client's arena. The functions block. */
#ifndef ATL_CLIENT_GUEST_H
#define ATL_CLIENT_GUEST_H

#include "atoll/guest/v1/snapshot.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/remote/v1/remote.atl.h"
#include "client/client.h"

struct atl_guest_ref {
    const char *node;
    uint32_t vmid;
    bool is_container;
};

/* Returns a request in the client's arena that names the guest. kind: qemu_start_request */
#define ATL_GUEST_REQUEST(kind, client, guest)                                                               \
    ({                                                                                                       \
        auto request_ = pb_##kind##_new((client)->arena);                                                    \
        pb_##kind##_set_node(request_, (guest).node);                                                        \
        pb_##kind##_set_vmid(request_, (guest).vmid);                                                        \
        request_;                                                                                            \
    })

/* NULL and 0 mean "not set". The settings of the other kind of guest are ignored. */
struct atl_guest_settings {
    bool has_onboot;
    bool onboot;
    bool has_protection;
    bool protection;
    int64_t cores;
    int64_t memory_mib;
    const char *tags;
    const char *new_description; /* only for a change */
    const Atoll__Lxc__V1__Net *ct_net0;
    const Atoll__Qemu__V1__Net *vm_net0;
    const Atoll__Qemu__V1__Ipconfig *vm_ipconfig0;
    const char *vm_sshkeys;
    const char *new_lock; /* only a change reads this and the next two */
    const char *vm_new_ciproxy;
    bool vm_skips_lock;
};

struct atl_guest_config {
    struct atl_guest_settings settings;
    const char *name;        /* or the host name; may be NULL */
    const char *description; /* may be NULL */
    const char *lock;        /* may be NULL */
    bool is_template;
    const Atoll__Qemu__V1__Config *vm; /* all settings of a VM; NULL for a container */
    const ProtobufCMessage *reply;     /* the whole GetConfigReply of its kind */
};

/* Each may be NULL. */
struct atl_guest_status {
    const char *status;
    const char *qmp_status;
    const char *lock;
};

enum atl_code atl_guest_read_config(const struct atl_client *client, struct atl_guest_ref guest,
                                    struct atl_guest_config *ret_config, struct atl_error *err);
/* Reads the settings without the pending changes. */
enum atl_code atl_guest_read_current_config(const struct atl_client *client, struct atl_guest_ref guest,
                                            struct atl_guest_config *ret_config, struct atl_error *err);
/* Lists the snapshots, and one entry for the present state. */
enum atl_code atl_guest_list_snapshots(const struct atl_client *client, struct atl_guest_ref guest,
                                       const Atoll__Guest__V1__ListSnapshotsReply **ret_list,
                                       struct atl_error *err);
/* Fails with the cause if the guest cannot migrate to another cluster. */
enum atl_code atl_guest_check_remote(const struct atl_client *client, struct atl_guest_ref guest,
                                     bool deletes_source, struct atl_error *err);
enum atl_code atl_guest_read_status(const struct atl_client *client, struct atl_guest_ref guest,
                                    struct atl_guest_status *ret_status, struct atl_error *err);
/* deleted names the settings to remove, with commas; it may be NULL. */
enum atl_code atl_guest_configure(const struct atl_client *client, struct atl_guest_ref guest,
                                  struct atl_guest_settings settings, const char *deleted,
                                  struct atl_error *err);

/* --- These start a task, and return it as atl_client_start_task() does. --- */

enum atl_guest_action {
    ATL_GUEST_START,
    ATL_GUEST_STOP,
    ATL_GUEST_SHUT_DOWN,
    ATL_GUEST_REBOOT,
    ATL_GUEST_SUSPEND,
    ATL_GUEST_RESUME,
    ATL_GUEST_MAKE_TEMPLATE, /* a container has no task for it */
    ATL_GUEST_PURGE,         /* deletes the guest, and removes it from jobs and from HA */
    ATL_GUEST_DISCARD,       /* the same for a throwaway, which skips the bin */
};
enum atl_code atl_guest_act(const struct atl_client *client, struct atl_guest_ref guest,
                            enum atl_guest_action action, const char **ret_upid, struct atl_error *err);
/* Stops a guest even if it has a lock. */
enum atl_code atl_guest_stop_locked(const struct atl_client *client, struct atl_guest_ref guest,
                                    const char **ret_upid, struct atl_error *err);
/* Shuts a guest down. The task fails if it still runs after the timeout. */
enum atl_code atl_guest_shut_down(const struct atl_client *client, struct atl_guest_ref guest,
                                  int64_t timeout_s, const char **ret_upid, struct atl_error *err);
/* Migrates a guest that does not run. */
enum atl_code atl_guest_migrate(const struct atl_client *client, struct atl_guest_ref guest,
                                const char *target, const char **ret_upid, struct atl_error *err);

struct atl_guest_remote {
    const Atoll__Remote__V1__Target *target;
    bool has_bwlimit;
    uint64_t bwlimit_kib;
    bool vm_may_run;
};
/* Migrates a guest to another cluster. A container that runs restarts there. */
enum atl_code atl_guest_migrate_remote(const struct atl_client *client, struct atl_guest_ref guest,
                                       struct atl_guest_remote remote, const char **ret_upid,
                                       struct atl_error *err);

/* Each text may be NULL. */
struct atl_guest_clone {
    uint32_t vmid;
    const char *name; /* the host name of a container */
    const char *description;
    const char *pool;
    const char *storage;
    const char *target;
    bool is_full; /* false: the default of the source */
};
enum atl_code atl_guest_clone(const struct atl_client *client, struct atl_guest_ref source,
                              struct atl_guest_clone clone, const char **ret_upid, struct atl_error *err);

#endif
