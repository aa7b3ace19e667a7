/*
 * State and helpers that all modules of backup-agent share.
 *
 * A module is one const table. backup_start() opens the shared state, then each module; a module registers
 * its methods with ATL_SERVE() in open(). All functions run in the loop's thread. Task workers are
 * separate processes (common/task/task.h) and have no struct backup_agent.
 */
#ifndef BACKUP_H
#define BACKUP_H

#include "bus/bus.h"
#include "service/cluster.h"
#include "service/service.h"
#include "task/task.h"
#include "tree/authorizer.h"
#include "tree/cache.h"
#include "tree/edit.h"

constexpr int BACKUP_MODULES_MAX = 4;

struct backup_module;

struct backup_agent {
    struct atl_program *program;
    const char *node;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* see open_tree() in backup.c */
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    struct atl_edits *edits;
    struct atl_tasks *tasks; /* NULL while the modules open */
    void *module_states[BACKUP_MODULES_MAX];
    size_t module_count; /* modules that are open */
};

struct backup_module {
    /* Registers the methods and watches. The tree cache may still be empty. */
    enum atl_code (*open)(struct backup_agent *agent, void **ret_self, struct atl_error *err);
    void (*close)(void *self);
    /* Called after each batch of changes to the tree cache. Optional. */
    void (*tree_changed)(void *self);
    /* Called when a task of any module starts or ends, or is found ended at the agent's start. Optional. */
    void (*task_changed)(void *self, const struct atl_task_info *info);
    /* Returns the helper program that runs tasks of this type, or NULL. Optional. */
    const char *(*task_program)(void *self, const char *type);
    const struct atl_task_type *tasks;
    size_t task_count;
};

enum atl_code backup_start(struct atl_program *program, void **ret_self, struct atl_error *err);
void backup_stop(void *self);
/* Returns the task types of all modules, in a static table. */
const struct atl_task_type *backup_task_types(size_t *ret_count);

/* Starts a task for the user of a request, and answers with atoll.task.v1.TaskRef or the error. */
void backup_task_reply(struct backup_agent *agent, struct atl_request *request, const char *type,
                       const char *id, const ProtobufCMessage *spec);

#endif
