/* The connection to a Ceph cluster. librados and librbd are loaded at their first use. */
#ifndef WORKER_DRIVERS_CEPH_H
#define WORKER_DRIVERS_CEPH_H

#include <rbd/librbd.h>

#include "drivers/driver.h"
#include "io/lazy.h"

#define WORKER_LIBRADOS "librados.so.2"
#define WORKER_LIBRBD   "librbd.so.1"
#define RADOS(function) ATL_LAZY(WORKER_LIBRADOS, rados_##function)
#define RBD(function)   ATL_LAZY(WORKER_LIBRBD, rbd_##function)

struct worker_ceph {
    const char *user;     /* without "client." */
    const char *monitors; /* divided by commas; NULL: those in `conf` */
    const char *conf;     /* /dev/null for an external cluster */
    const char *key;      /* NULL: the cluster must accept clients without one */
    const char *pool;
    rados_t cluster; /* these two after worker_ceph_connect() */
    rados_ioctx_t io;
};

/* Reads the storage's settings. Errors: ATL_E_INVALID. */
enum atl_code worker_ceph_describe(struct worker_call *call, struct worker_ceph *ret_ceph,
                                   struct atl_error *err);
/* Sets `cluster`. Reuses the last connection if it can. Errors: ATL_E_IO. */
enum atl_code worker_ceph_log_in(struct worker_ceph *ceph, struct atl_error *err);
/* Does both, and opens the storage's pool and namespace. */
enum atl_code worker_ceph_connect(struct worker_call *call, struct worker_ceph *ret_ceph,
                                  struct atl_error *err);

/* Replies with one finding: the fsid of the storage's cluster. */
worker_verb_fn worker_ceph_identify;

/* True if the program has a connection that may serve another request. */
bool worker_ceph_is_reusable(void);
/* The connection ends after this request. */
void worker_ceph_retire(void);
/* Converts a failed request to the monitors. */
enum atl_code worker_ceph_fail(const struct worker_ceph *ceph, int result, struct atl_error *err);

/* Converts a result of librbd about the request's volume. `what` is a verb: "rename". */
enum atl_code worker_rbd_check(const struct worker_call *call, int result, const char *what,
                               struct atl_error *err);

/* rbd_list.c */
worker_verb_fn worker_rbd_list, worker_rbd_inspect;
/* Adds the request's volume to the reply. */
enum atl_code worker_rbd_describe(struct worker_call *call, const struct worker_ceph *ceph,
                                  struct atl_error *err);

/* rbd_activate.c */
worker_verb_fn worker_rbd_activate, worker_rbd_deactivate;

/* rbd_reader.c: QEMU registers as a client of each image that it opens, which a full pool holds back. */
/* Exports the request's volume read-only, from this program. It then serves no further request. */
enum atl_code worker_rbd_export_reader(struct worker_call *call, const struct worker_ceph *ceph,
                                       struct atl_error *err);
/* Blocks until that export has ended. Returns at once if there is none. */
void worker_rbd_wait_for_reader(void);

/* rbd_fence.c */
/* Records this node's address in the image. Adds a finding for each other node that has a client of it. */
enum atl_code worker_rbd_register(struct worker_call *call, const struct worker_ceph *ceph,
                                  struct atl_error *err);
/* Blocklists the image's clients on the node `to`. */
worker_verb_fn worker_rbd_fence;

/* rbd_kernel.c: the path of a mapped image is that of its export, and links to the device. */
/* Loads the module. Errors: ATL_E_IO the kernel has none. */
worker_verb_fn worker_krbd_load;
/* Maps the request's volume unless it is mapped, and sets the reply's path. */
enum atl_code worker_krbd_map(struct worker_call *call, const struct worker_ceph *ceph,
                              struct atl_error *err);
bool worker_krbd_is_mapped(const struct worker_call *call);
/* Succeeds if the volume is not mapped. Errors: ATL_E_CONFLICT it is open. */
worker_verb_fn worker_krbd_unmap;

#endif
