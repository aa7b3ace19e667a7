/* The status view: receives the agents' pushes and holds the rows of /cluster/resources and similar lists. */
#ifndef CONFIG_VIEW_VIEW_H
#define CONFIG_VIEW_VIEW_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "config.h"
#include "core/view/status.h"

/* The view reports each change after it has applied it. */
struct config_view_observer {
    void (*file_changed)(struct config_service *config, const char *path, const struct config_file *file);
    void (*guest_removed)(struct config_service *config, uint32_t vmid, const char *identity); /* or NULL */
    void (*committed)(struct config_service *config);
    void (*pushed)(struct config_service *config, const Atoll__Store__V1__PushRequest *push);
};

struct config_view *config_view_new(struct config_service *config,
                                    const struct config_view_observer *observer);
void config_view_free(struct config_view **view);
/* Records whether corosync sees another node as online. */
void config_view_member(struct config_view *view, const char *node, bool online);
struct config_status *config_view_status(struct config_view *view);
/* Returns atl_file_plain() of datacenter.cfg, borrowed until the next commit. */
const char *config_view_options(const struct config_view *view);
/* Adds the warnings about the files that the calling user may read. A service gets none. */
void config_view_warn(struct config_view *view, struct atl_request *request);
/* Sets `backup` in the rows of the nodes on which a job has failed or was missed. */
void config_view_backup_jobs(struct config_service *config, Atoll__Cluster__V1__GetStatusReply *status,
                             struct atl_arena *arena);

#endif
