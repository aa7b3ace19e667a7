/* Decides who may read an entry of the record. Pure. */
#ifndef CONFIG_CORE_CHANGES_VISIBILITY_H
#define CONFIG_CORE_CHANGES_VISIBILITY_H

#include "core/changes/gaps.h"
#include "pure/config/references.h"

struct config_viewer {
    struct atl_subject *subject;
    const struct config_tree *tree;
    const struct config_gaps *gaps;
    struct atl_arena *arena;             /* holds `vnets` */
    const struct atl_linked_file *vnets; /* read at its first use */
};

/* An entry as the database returns it. */
struct config_found_change {
    struct config_change_id id;
    Atoll__Changes__V1__Stored *stored;
    bool is_former; /* its object was deleted or created by this commit or a later one, without this entry */
};

enum config_visibility { CONFIG_CHANGE_HIDDEN, CONFIG_CHANGE_VISIBLE, CONFIG_CHANGE_OF_DELETED };

/* Returns whether the viewer has Sys.Syslog on /. */
bool config_viewer_sees_deleted(struct config_viewer *viewer);
/* Errors: ATL_E_INVALID unknown kind; ATL_E_DENIED the viewer may read no part of the object. */
enum atl_code config_viewer_check_object(struct config_viewer *viewer, const char *object,
                                         struct atl_error *err);
enum config_visibility config_viewer_judge(struct config_viewer *viewer,
                                           const struct config_found_change *found);

/* Returns the file of an object "guest/ID", or NULL. */
const struct config_file *config_changes_guest_file(const struct config_tree *tree, const char *object);

#endif
