/* The methods of the service Network. atoll-network-apply makes the changes. */
#ifndef SDN_HOST_HOST_H
#define SDN_HOST_HOST_H

#include "atoll/network/v1/network.pb-c.h"
#include "task/task.h"

#define SDN_HOST_TASK "srvreload"

struct sdn;

/* The handlers take the agent as their user. */
void sdn_host_rpc_add(struct sdn *sdn, struct atl_request *request,
                      const Atoll__Network__V1__AddRequest *params);
void sdn_host_rpc_set(struct sdn *sdn, struct atl_request *request, const Atoll__Network__V1__SetRequest *in);
void sdn_host_rpc_remove(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__GetRequest *params);
void sdn_host_rpc_revert(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__NodeRequest *in);
void sdn_host_rpc_apply(struct sdn *sdn, struct atl_request *request,
                        const Atoll__Network__V1__ApplyRequest *params);
void sdn_host_rpc_status(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__NodeRequest *in);
void sdn_host_rpc_confirm(struct sdn *sdn, struct atl_request *request,
                          const Atoll__Network__V1__NodeRequest *in);
void sdn_host_rpc_rollback(struct sdn *sdn, struct atl_request *request,
                           const Atoll__Network__V1__NodeRequest *in);
void sdn_host_rpc_uplink(struct sdn *sdn, struct atl_request *request,
                         const Atoll__Network__V1__UplinkRequest *in);
void sdn_host_rpc_bridge_uplink(struct sdn *sdn, struct atl_request *request,
                                const Atoll__Network__V1__BridgeUplinkRequest *params);
void sdn_host_rpc_connected(struct sdn *sdn, struct atl_request *request,
                            const Atoll__Network__V1__Connection *in);

/* Returns the staged changes as a unified diff, or NULL. */
char *sdn_host_show_changes(const struct sdn *sdn, struct atl_arena *arena);

/* Appends the applied vnets that the caller may use on this node. Their texts are borrowed from the tree. */
void sdn_host_list_vnets(struct sdn *sdn, struct atl_request *request, Atoll__Network__V1__ListReply *reply,
                         size_t *capacity);
/* True if the user may use or audit this bridge of the host. */
bool sdn_host_may_see_bridge(const struct sdn *sdn, struct atl_request *request, const char *bridge);

/* Its spec is a RootRequest. Stopping it rolls back a change that waits for confirmation. */
atl_task_fn sdn_host_task_apply;

#endif
