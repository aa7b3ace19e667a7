/* Finds the storages that lie on Ceph. */
#ifndef CEPH_CORE_STORAGES_H
#define CEPH_CORE_STORAGES_H

#include "atoll/storage/v1/storage.pb-c.h"
#include "core/state.h"

/* The entries of storage.cfg. Each has a name and a config. */
struct ceph_storages {
    const Atoll__Storage__V1__Entry **items;
    size_t count;
};

/* Parses storage.cfg. Errors: ATL_E_INVALID; ATL_E_LIMIT. */
enum atl_code ceph_storages_from_text(const char *text, size_t length, struct atl_arena *arena,
                                      struct ceph_storages *ret_storages, struct atl_error *err);

enum ceph_use { CEPH_USES_NOTHING, CEPH_USES_POOL, CEPH_USES_FILE_SYSTEM };
/* Tells whether the storage uses a pool or a file system of any Ceph cluster. */
enum ceph_use ceph_use_of(const Atoll__Storage__V1__Entry *storage);

/* True if the storage is on the nodes' own Ceph: it has no monhost, or one with an address from ceph.conf. */
bool ceph_is_own(const struct ceph_state *state, const Atoll__Storage__V1__Entry *storage);
/* True if the storage has its images or their data in a pool of this name, on any cluster. */
bool ceph_names_pool(const Atoll__Storage__V1__Entry *storage, const char *pool);

#endif
