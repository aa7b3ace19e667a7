/*
 * The driver interface for hypervisors. Every function blocks: call it from a task worker or a thread of the
 * agent (vm/hypervisor.c), never from the loop. Several threads may use a handle at once.
 */
#ifndef COMPUTE_DRIVERS_DRIVER_H
#define COMPUTE_DRIVERS_DRIVER_H

#include "core/vm/sample.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

struct compute_driver_options {
    const char *uri;       /* libvirt: "qemu:///system" */
    const char *state_dir; /* fake: its guests are files below it */
    uint32_t fake_guests;  /* fake: number of extra generated guests; set only by the agent */
    uint32_t fake_first;   /* fake: id of the first generated guest */
    bool watch;            /* set by the agent: subscribe to lifecycle events; fake: generate the guests */
};

/* COMPUTE_DETACH_ALIAS takes the alias of the device instead of its XML. */
enum compute_device_action { COMPUTE_ATTACH, COMPUTE_DETACH, COMPUTE_DETACH_ALIAS, COMPUTE_CHANGE };

struct compute_disk_limit;

struct compute_volume; /* core/vm/domxml.h */

struct compute_mirror {
    const char *target;                  /* as compute_disk_target() names the disk */
    const struct compute_volume *volume; /* exists, and has the size of the disk */
    uint64_t limit_bytes_s;              /* 0: no limit */
    bool is_shallow;                     /* the volume already has the data of the disk's backing image */
};

/* Saved memory, and mirrors of the disks of a running guest. */
struct compute_volume_driver {
    /* Starts a paused guest from a memory image (core/vm/memory_image.h). */
    enum atl_code (*restore)(void *self, const char *path, const char *xml, struct atl_error *err);
    enum atl_code (*mirror)(void *self, uint32_t vmid, const struct compute_mirror *mirror,
                            struct atl_error *err);
    /* *ret_done: 0..1, and 1 only if the mirror is ready. Errors: ATL_E_ABSENT there is no mirror. */
    enum atl_code (*mirror_progress)(void *self, uint32_t vmid, const char *target, double *ret_done,
                                     struct atl_error *err);
    /* 0: no limit. */
    enum atl_code (*limit_mirror)(void *self, uint32_t vmid, const char *target, uint64_t limit_bytes_s,
                                  struct atl_error *err);
    /* Overrides what the new volume of a mirror has inherited from its disk. zeroes: "on" or "unmap". */
    enum atl_code (*tune_mirror)(void *self, uint32_t vmid, const char *target, bool discards,
                                 const char *zeroes, struct atl_error *err);
    /* The same for a node of QEMU's block layer. */
    enum atl_code (*tune_node)(void *self, uint32_t vmid, const char *node, bool discards, const char *zeroes,
                               struct atl_error *err);
    /* Waits for the end. pivot: the guest continues on the new volume. */
    enum atl_code (*end_mirror)(void *self, uint32_t vmid, const char *target, bool pivot,
                                struct atl_error *err);
    /* Starts to copy the backing image of a disk into its volume. mirror_progress() follows this job too. */
    enum atl_code (*pull)(void *self, uint32_t vmid, const char *target, uint64_t limit_bytes_s,
                          struct atl_error *err);
    /* Like domain(), but with the layers that libvirt has found by itself. */
    enum atl_code (*live_domain)(void *self, uint32_t vmid, char **ret_xml, struct atl_error *err);
    /* Puts an existing layer on a disk; see compute_layer_xml(). */
    enum atl_code (*add_layer)(void *self, uint32_t vmid, const char *xml, struct atl_error *err);
    /* Starts to merge a layer into the one below. path is NULL for the highest, whose job is like a mirror.
     */
    enum atl_code (*merge_layer)(void *self, uint32_t vmid, const char *target, const char *path,
                                 const char *const *layers, struct atl_error *err);
    /* Gives libvirt the key of the volume's network source. It forgets the key when it restarts. */
    enum atl_code (*set_secret)(void *self, const struct compute_volume *volume, struct atl_error *err);
    /* Runs a QMP command that takes a copy of the descriptor: getfd or add-fd. */
    enum atl_code (*qmp_with_fd)(void *self, uint32_t vmid, const char *command, int fd,
                                 struct atl_error *err);
};

struct compute_driver {
    const char *name;
    bool is_fake;                                /* it runs no processes, and needs no bridges */
    const struct compute_volume_driver *volumes; /* NULL if unsupported */
    enum atl_code (*open)(const struct compute_driver_options *options, void **ret_self,
                          struct atl_error *err);
    void (*close)(void *self);
    /* Returns true if the hypervisor has closed this connection. NULL if that cannot happen. */
    bool (*is_disconnected)(void *self);

    /* Unless noted otherwise, functions return ATL_E_ABSENT if the guest is not running. */
    enum atl_code (*state)(void *self, uint32_t vmid, enum compute_state *ret_state, struct atl_error *err);
    /* Returns why the guest is paused, or COMPUTE_PAUSE_OTHER if the cause is unknown. */
    struct compute_pause (*why_paused)(void *self, uint32_t vmid);
    enum atl_code (*start)(void *self, uint32_t vmid, const char *xml, bool paused, struct atl_error *err);
    enum atl_code (*stop)(void *self, uint32_t vmid, struct atl_error *err);
    /*
     * Kills an obsolete instance and discards its memory and unwritten blocks. For a guest that has migrated
     * away or never ran on this node.
     */
    enum atl_code (*abandon)(void *self, uint32_t vmid, struct atl_error *err);
    enum atl_code (*shutdown)(void *self, uint32_t vmid, bool agent,
                              struct atl_error *err); /* does not wait */
    enum atl_code (*reset)(void *self, uint32_t vmid, struct atl_error *err);
    enum atl_code (*suspend)(void *self, uint32_t vmid, struct atl_error *err);
    enum atl_code (*resume)(void *self, uint32_t vmid, struct atl_error *err);
    /* Runs a JSON command in the guest agent. The caller frees *ret_answer. ATL_E_UNAVAILABLE: no agent. */
    enum atl_code (*agent)(void *self, uint32_t vmid, const char *command, int timeout_s, char **ret_answer,
                           struct atl_error *err);
    enum atl_code (*monitor)(void *self, uint32_t vmid, const char *command, char **ret_answer,
                             struct atl_error *err);
    /* target: as compute_disk_target() names the disk */
    enum atl_code (*resize)(void *self, uint32_t vmid, const char *target, uint64_t size_bytes,
                            struct atl_error *err);
    enum atl_code (*device)(void *self, uint32_t vmid, enum compute_device_action action, const char *xml,
                            struct atl_error *err);
    /* Binds a PCI device ("0000:01:00.0") to vfio-pci for good. NULL if the driver has no domains. */
    enum atl_code (*detach_pci)(void *self, const char *address, struct atl_error *err);
    /* These two are NULL if the driver has no domains. limits has COMPUTE_DISK_LIMITS entries. */
    enum atl_code (*add_iothread)(void *self, uint32_t vmid, uint32_t id, struct atl_error *err);
    enum atl_code (*disk_limits)(void *self, uint32_t vmid, const char *target,
                                 const struct compute_disk_limit *limits, struct atl_error *err);
    /* Plugs or unplugs processors, and waits up to 5 s for the guest to release them. */
    enum atl_code (*set_vcpus)(void *self, uint32_t vmid, uint32_t count, struct atl_error *err);
    /* Asks the guest to use only so much of its memory. NULL if the driver has no domains. */
    enum atl_code (*set_balloon)(void *self, uint32_t vmid, uint64_t size_bytes, struct atl_error *err);
    /* limit_percent: percent of one CPU, 0 for no limit. units: 0 keeps the current value. */
    enum atl_code (*cpu_limits)(void *self, uint32_t vmid, uint64_t limit_percent, uint64_t units,
                                struct atl_error *err);

    /*
     * For live migration; NULL if unsupported. `domain` returns migratable XML and `qmp` runs a QMP command.
     * The caller frees both results.
     */
    enum atl_code (*domain)(void *self, uint32_t vmid, char **ret_xml, struct atl_error *err);
    enum atl_code (*qmp)(void *self, uint32_t vmid, const char *command, char **ret_answer,
                         struct atl_error *err);

    /*
     * Samples all running guests in one call, sorted by vmid. The array lives in the arena. After
     * ATL_E_UNAVAILABLE the connection is lost: open the driver again.
     */
    enum atl_code (*sample)(void *self, struct atl_arena *arena, struct compute_sample **ret_samples,
                            size_t *ret_count, struct atl_error *err);
    /* Waits until a guest may have changed, stop_fd is readable, or the timeout. */
    void (*wait)(void *self, int timeout_ms, int stop_fd);
};

extern const struct compute_driver compute_libvirt_driver;

/* Loads and initialises libvirt before its first use, if it is installed. */
void compute_libvirt_preload(void);

/* Returns the driver with this name, or NULL. */
const struct compute_driver *compute_driver_find(const char *name);

#endif
