/* The part of storage-agent that stands between the bus, ceph-agent and the node's storage-worker. */
#ifndef STORAGE_CEPH_CEPH_H
#define STORAGE_CEPH_CEPH_H

#include "atoll/ceph/v1/job.msg.h"
#include "atoll/task/v1/common.atl.h"
#include "pure/storage/ceph.h"
#include "service/forward.h"
#include "storage.h"

#define STORAGE_CEPH_PREFIXES ATL_CEPH_CONF, ATL_CEPH_KEYRING, ATL_CEPH_HOSTS, ".state/ha/node/"

/* forward.c: serves the methods of ceph-agent. */
struct atl_forwarder *storage_ceph_forwarder_new(struct storage_agent *agent);

/* rpc_node.c: writes the node's record if it has changed. `host` may be NULL. */
void storage_ceph_publish(struct storage_agent *agent, const Atoll__Ceph__V1__Host *host);
void storage_serve_ceph_node(struct storage_agent *agent);
void storage_serve_ceph_storages(struct storage_agent *agent); /* rpc_storages.c */

/* keeper.c: decides when ceph-agent brings the node in line with the tree. */
struct storage_ceph_keeper *storage_ceph_keeper_new(struct storage_agent *agent);
void storage_ceph_keeper_free(struct storage_ceph_keeper **keeper);
enum atl_code storage_ceph_rpc_expect_restart(struct storage_agent *agent, struct atl_request *request,
                                              const Atoll__Task__V1__Nothing *in, struct atl_error *err);

#endif
