/* Data shared by status.c, status_tasks.c and status_warnings.c. */
#ifndef CONFIG_CORE_VIEW_STATUS_INTERNAL_H
#define CONFIG_CORE_VIEW_STATUS_INTERNAL_H

#include "core/tree/pool_names.h"
#include "core/view/status.h"

constexpr int CONFIG_SENDERS_MAX = CONFIG_STATUS_NODES_MAX * 4;

struct config_agent_warning {
    char text[400];
    char acl_path[96];
    char privilege[32];
};

struct config_sender {
    char service[32];
    char node[CONFIG_NAME_SIZE];
    uint64_t epoch;
    uint64_t sequence; /* 0: no push yet */
    atl_ns pushed_at;
    bool stale;
    bool owes_guest;
    struct config_agent_warning *warnings;
    size_t warning_count;
    struct config_network *networks;
    size_t network_count;
};

struct config_status {
    struct config_guest_row **guests;
    size_t guest_count;
    size_t guest_capacity;
    bool awaits_guests; /* a row may have ticks left */
    struct config_storage_row **storages;
    size_t storage_count;
    size_t storage_capacity;
    struct config_node_row *nodes[CONFIG_STATUS_NODES_MAX];
    size_t node_count;
    struct config_task_row *tasks[CONFIG_TASKS_MAX];
    size_t task_count;
    struct config_sender senders[CONFIG_SENDERS_MAX];
    size_t sender_count;
    struct atl_arena pool_arena;
    struct atl_objects pool_names;
};

void config_status_set_networks(struct config_sender *sender, const Atoll__Store__V1__PushRequest *push);
void config_status_set_warnings(struct config_sender *sender, const Atoll__Store__V1__PushRequest *push);
void config_status_update_task(struct config_status *status, const Atoll__Store__V1__TaskStatus *task);
void config_status_free_tasks(struct config_status *status);

#endif
