/* Reads a Compose file into the settings of containers (docs/guides/compose.md). Pure. */
#ifndef FLEET_CORE_COMPOSE_PROJECT_H
#define FLEET_CORE_COMPOSE_PROJECT_H

#include "atoll/compose/v1/compose.pb-c.h"
#include "core/compose/document.h"
#include "core/compose/variables.h"

#define FLEET_NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"

constexpr int FLEET_SERVICES_MAX = 100;
constexpr int FLEET_SERVICE_MOUNTS_MAX = 64;

struct fleet_mount {
    /* "./data" and "~/data" lie beside the file, "/data" is the node's, "data" is a named volume, and
     * ":/data" has no name. */
    const char *source;
    const char *target;
    bool is_read_only;
    const struct fleet_yaml *place;
};

struct fleet_service {
    const char *name;
    const char *image;
    const struct fleet_yaml *place;
    struct atl_map settings; /* of the container: texts by their names */
    struct atl_map aliases;  /* only the keys count */
    struct {
        struct fleet_mount *items;
        size_t count;
        size_t capacity;
    } mounts;
    struct atl_map needs; /* the services that start before it: the place that says so, by their names */
    uint32_t level;       /* the length of the longest chain of those */
    bool must_get_healthy, must_complete; /* before the services that need it start */
    struct atl_list restarts_with;        /* it restarts after a change of these services */
};

/* Starts zeroed, but for the first two members. All results live in the arena. */
struct fleet_project {
    struct atl_arena *arena;
    const Atoll__Compose__V1__ApplyRequest *request;
    bool only_lists_paths; /* the attachments and the name may be missing */

    const char *name;
    struct atl_map services; /* struct fleet_service, each after those that it needs */
    struct atl_list remarks; /* where the containers differ from what the file says */
    struct atl_list env_files;
    struct atl_list resting; /* the services whose profiles are not chosen */

    /* The rest is for the files read_*.c. */
    struct fleet_variables variables;
    const struct fleet_yaml *top;
    const char *networks; /* those of the first service */
    struct atl_error *err;
};

/* Errors: ATL_E_INVALID, with the line. */
enum atl_code fleet_project_read(struct fleet_project *project, struct atl_error *err);

/* --- for the files read_*.c. The functions report to project->err. --- */

struct fleet_reader {
    struct fleet_project *project;
    struct fleet_service *service;
};
typedef enum atl_code fleet_key_fn(struct fleet_reader *reader, const struct fleet_yaml *value);

/* read_values.c. These replace the variables. For a node that is NULL, they leave their result as it is. */
enum atl_code fleet_read_text(struct fleet_project *project, const struct fleet_yaml *node,
                              const char **ret_text);
enum atl_code fleet_read_flag(struct fleet_project *project, const struct fleet_yaml *node, bool *ret_flag);
/* Rounds up to whole seconds. */
enum atl_code fleet_read_seconds(struct fleet_project *project, const struct fleet_yaml *node,
                                 uint32_t *ret_seconds);
enum atl_code fleet_read_mebibytes(struct fleet_project *project, const struct fleet_yaml *node,
                                   const char **ret_text);
/* Appends a list of words, or the words of a text, in the form of the setting `command`. */
enum atl_code fleet_read_command(struct fleet_project *project, const struct fleet_yaml *node,
                                 struct atl_buf *command);
/* Calls fn for each item of a list, or for a single text. */
enum atl_code fleet_read_each(struct fleet_reader *reader, const struct fleet_yaml *node, fleet_key_fn *fn);
/* Refuses anything but a map with these keys, such as "target source". Keys that begin with x- are free. node
 * may be NULL. */
enum atl_code fleet_read_keys(struct fleet_project *project, const struct fleet_yaml *node,
                              const char *known);
/* Checks the value against the contract. With a separator, it is added to the present value. */
enum atl_code fleet_service_set(struct fleet_reader *reader, const struct fleet_yaml *place, const char *name,
                                const char *value, const char *separator);
ATL_PRINTF(3, 4)
void fleet_remark(struct fleet_project *project, const struct fleet_yaml *place, const char *format, ...);

/* read_service.c */
enum atl_code fleet_read_service(struct fleet_reader *reader);
/* read_process.c. Reads the command, the entrypoint and the variables. */
enum atl_code fleet_read_process(struct fleet_reader *reader);
fleet_key_fn fleet_read_healthcheck;
/* read_links.c */
fleet_key_fn fleet_read_port, fleet_read_networks, fleet_read_link, fleet_read_dependencies;
/* read_mounts.c */
fleet_key_fn fleet_read_mount;

#endif
