/* Compares a project with its containers, and plans the calls that make them match. Pure. */
#ifndef FLEET_CORE_COMPOSE_CHANGES_H
#define FLEET_CORE_COMPOSE_CHANGES_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "core/compose/project.h"
#include "pure/codec/preview.h"

/* A container whose setting `compose` names the project. */
struct fleet_container {
    const char *node;
    uint32_t vmid;
    const Atoll__Lxc__V1__Config *config; /* with its pending changes */
    bool is_running;
    bool has_completed; /* it has ended with 0 */
};

struct fleet_service_step {
    const struct fleet_service *service;     /* NULL: the container has left the file */
    const struct fleet_container *container; /* NULL: it is new */
    struct atl_map settings;                 /* all of a new container, or those that change */
    Atoll__Lxc__V1__Config *config;          /* the same as a message */
    struct atl_list deleted;                 /* settings */
    bool has_new_image;
};

/* The caller sets the members up to `steps`. */
struct fleet_changes {
    struct fleet_project *project;
    struct {
        struct fleet_container *items;
        size_t count;
        size_t capacity;
    } containers;
    struct atl_list missing_paths; /* of the node */
    bool may_change_node;          /* the caller may mount its folders, and order the starts of its guests */
    const char *storage;           /* for new containers */

    struct {
        struct fleet_service_step
            *items; /* the removals, and then each service in the order of the project */
        size_t count;
        size_t capacity;
    } steps;
    struct atl_preview preview; /* of the steps of the services */
};

/* Errors: ATL_E_INVALID, with the line; ATL_E_STATE two containers claim one service. */
enum atl_code fleet_changes_plan(struct fleet_changes *changes, struct atl_error *err);

/* --- between changes.c and mount_points.c --- */

/* Refuses the volumes that cannot be made, or whose data would be left behind. */
enum atl_code fleet_changes_check_mounts(struct fleet_changes *changes, struct atl_error *err);
/* Adds the mount points to the step, and writes the key `mounts` of the setting `compose`. */
void fleet_changes_plan_mounts(struct fleet_changes *changes, struct fleet_service_step *step,
                               struct atl_buf *mounts);
void fleet_changes_note(struct fleet_changes *changes, const struct fleet_service_step *step,
                        const char *code, const char *detail);

#endif
