/* The handlers of realms and their synchronisation, and the scheduler. Their table is in rpc_realms.c. */
#ifndef CONFIG_IDENTITY_RPC_REALMS_H
#define CONFIG_IDENTITY_RPC_REALMS_H

#include "atoll/access/v1/access.atl.h"
#include "atoll/access/v1/realms.atl.h"
#include "config.h"
#include "core/identity/realms.h"
#include "task/task.h"
#include "tree/file_edit.h"

#define CONFIG_SYNC_TASK "auth-realm-sync"

void config_handle_list_domains(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__ListDomainsRequest *in);
enum atl_code config_handle_get_domain(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__GetDomainRequest *params,
                                       struct atl_error *err);

enum atl_code config_handle_sync(struct config_service *config, struct atl_request *request,
                                 const Atoll__Access__V1__SyncDomainRequest *params, struct atl_error *err);
enum atl_code config_handle_preview_sync(struct config_service *config, struct atl_request *request,
                                         const Atoll__Access__V1__PreviewSyncRequest *params,
                                         struct atl_error *err);
void config_handle_apply_sync(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ApplySyncRequest *in);
/* Runs the job ldap-list, and answers with what a synchronisation would change. */
void config_sync_preview(struct config_service *config, struct atl_request *request,
                         Atoll__Access__V1__HelperRequest *call, Atoll__Access__V1__SyncOptions *options);
/* Prepares a task. options may be NULL. Errors: ATL_E_ABSENT; ATL_E_INVALID, see config_sync_options(). */
enum atl_code config_sync_prepare(const struct config_service *config, const char *realm,
                                  const Atoll__Access__V1__SyncOptions *options, struct atl_arena *arena,
                                  Atoll__Access__V1__SyncWork **ret_work, struct atl_error *err);
atl_task_fn config_task_sync;

atl_handler_fn config_handle_sync_jobs; /* all five methods */

struct config_sync_scheduler;
struct config_sync_scheduler *config_sync_scheduler_new(struct config_service *config);
/* Close the store before the loop runs again, because a claim may still wait for its answer. */
void config_sync_scheduler_free(struct config_sync_scheduler **scheduler);
/* Looks at the jobs soon if the changed file concerns them. */
void config_sync_scheduler_notice(struct config_sync_scheduler *scheduler, const char *path);

/*
 * Adds the removal of a realm's users to the edit. Errors: ATL_E_STATE without `force`, for users that a
 * synchronisation would not bring back as they are.
 */
enum atl_code config_remove_realm_users(struct config_edit *edit,
                                        const Atoll__Access__V1__DeleteDomainRequest *in,
                                        struct atl_error *err);

#endif
