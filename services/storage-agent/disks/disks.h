/* The node's own disks. storage-worker reads and changes them; the agent knows the guests and the storages.
 */
#ifndef STORAGE_DISKS_DISKS_H
#define STORAGE_DISKS_DISKS_H

#include "atoll/disk/v1/disk.atl.h"
#include "core/disks.h"
#include "process/process.h"
#include "service/worker_client.h"
#include "storage.h"

/* rpc_read.c, rpc_change.c */
void storage_serve_disks(struct storage_agent *agent);
void storage_rpc_initialize_disk(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Disk__V1__InitializeRequest *in);
void storage_rpc_wipe_disk(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Disk__V1__WipeRequest *in);
void storage_rpc_create_folder(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__CreateFolderRequest *in);
void storage_rpc_remove_folder(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__RemoveRequest *in);
void storage_rpc_create_group(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Disk__V1__CreateGroupRequest *in);
void storage_rpc_remove_group(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Disk__V1__RemoveRequest *in);
void storage_rpc_create_thin_pool(struct storage_agent *agent, struct atl_request *request,
                                  const Atoll__Disk__V1__CreateGroupRequest *in);
void storage_rpc_remove_thin_pool(struct storage_agent *agent, struct atl_request *request,
                                  const Atoll__Disk__V1__RemoveThinPoolRequest *in);
void storage_rpc_create_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__CreatePoolRequest *in);
void storage_rpc_remove_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__RemoveRequest *in);
void storage_rpc_scrub(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Disk__V1__PoolRequest *in);
void storage_rpc_replace_member(struct storage_agent *agent, struct atl_request *request,
                                const Atoll__Disk__V1__MemberRequest *in);
void storage_rpc_attach_member(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Disk__V1__MemberRequest *in);
void storage_rpc_extend_pool(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Disk__V1__ExtendRequest *in);

/* Creates a job whose `extra` is a Work with this action. Returns NULL if the request has failed. */
struct storage_job *storage_disks_job(struct storage_agent *agent, struct atl_request *request,
                                      const ProtobufCMessage *input, const char *action,
                                      Atoll__Disk__V1__Job **ret_request);
/* Tells the request which disks the guests and storages use. `removed` may be NULL. Errors: a guest uses
 * that. */
enum atl_code storage_disks_add_users(struct storage_job *job, const struct storage_place *removed);

/* The type of the task is the action of its job. */
atl_task_fn storage_disks_task, storage_disks_preview;

/* schedule.c. Starts the scrubs that are due. */
void storage_disks_start_scrubs(void *agent);

#endif
