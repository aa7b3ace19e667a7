/* Paths in the tree: their syntax, guest paths, and which service may access them. */
#ifndef CONFIG_CORE_TREE_PATH_H
#define CONFIG_CORE_TREE_PATH_H

#include "pure/base/error.h"

constexpr int CONFIG_PATH_MAX = 1024;
constexpr int CONFIG_PART_MAX = 255;
constexpr int CONFIG_VMID_MIN = 100;
constexpr int CONFIG_VMID_MAX = 999999999;
constexpr int CONFIG_NODE_MAX = 63;

/*
 * A path consists of parts joined by '/', with no slash at either end. A part has 1 to 255 printable ASCII
 * characters and is not "." or "..". nodes/NODE/qemu-server and nodes/NODE/lxc may hold only ID.conf.
 * Errors: ATL_E_INVALID, naming "path".
 */
enum atl_code config_path_check(const char *path, struct atl_error *err);

enum config_guest_type { CONFIG_NO_GUEST, CONFIG_QEMU, CONFIG_LXC };

struct config_guest_path {
    enum config_guest_type type; /* CONFIG_NO_GUEST: not a guest file */
    uint32_t vmid;
    char node[CONFIG_NODE_MAX + 1];
};

/* Parses "nodes/NODE/qemu-server/ID.conf" and "nodes/NODE/lxc/ID.conf". */
struct config_guest_path config_guest_path(const char *path);

/*
 * Matches a path against a prefix: "nodes/" is a folder, "user.cfg" one file, "" everything. "*" matches one
 * whole part.
 */
bool config_path_below(const char *path, const char *prefix);

/*
 * Return whether a service (its name on the bus) may read or write the path. Unknown services have no access.
 */
bool config_may_read(const char *service, const char *path);
bool config_may_write(const char *service, const char *path);

#endif
