/* Paths in /etc/pve, and their paths in the tree. */
#include "pure/guest/mount_paths.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"

#define FOLDERS      ".folders/"
#define FOLDER_MARK  ".folder"
#define NODE_SECRETS "priv/.nodes/"

constexpr int STORED_PATH_MAX = 1000;
constexpr int STORED_PART_MAX = 255;

/* Returns the rest after "nodes/NODE/", or "". */
static const char *skip_node(const char *path)
{
    const char *node = atl_text_after(path, "nodes/");
    const char *slash = node != NULL ? strchr(node, '/') : NULL;
    return slash != NULL ? slash + 1 : "";
}

static const char *skip_guest_folder(const char *below_node)
{
    const char *name = atl_text_after(below_node, "lxc/");
    return name ?: atl_text_after(below_node, "qemu-server/");
}

const char *atl_mount_path_guest_name(const char *path)
{
    const char *name = skip_guest_folder(skip_node(path));
    if (name == NULL || name[0] == '0')
        return NULL;
    size_t digits = strspn(name, "0123456789");
    return digits >= 3 && digits <= 9 && strcmp(name + digits, ".conf") == 0 ? name : NULL;
}

static char *escape_path(const char *path, struct atl_arena *arena)
{
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    for (const unsigned char *at = (const unsigned char *)path; *at != '\0'; at++) {
        if (*at >= 0x80)
            atl_buf_printf(&out, "%%%02X", *at);
        else
            atl_buf_char(&out, (char)*at);
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}

static char *unescape_path(const char *stored, struct atl_arena *arena)
{
    char *path = atl_arena_alloc(arena, strlen(stored) + 1);
    for (char *to = path; *stored != '\0'; to++) {
        *to = *stored++;
        if (*to != '%' || strspn(stored, "0123456789ABCDEF") < 2 || stored[0] < '8')
            continue;
        *to = (char)strtoul((const char[]){stored[0], stored[1], '\0'}, NULL, 16);
        stored += 2;
    }
    return path;
}

const char *atl_mount_path_to_stored(const char *path, struct atl_arena *arena)
{
    path = escape_path(path, arena);
    const char *below = skip_node(path);
    if (atl_path_name(path)[0] == '\0')
        return atl_arena_format(arena, FOLDERS "%s" FOLDER_MARK, path);
    if (atl_text_after(below, "priv/") != NULL)
        return atl_arena_format(arena, NODE_SECRETS "%s", path + strlen("nodes/"));
    if (skip_guest_folder(below) != NULL && atl_mount_path_guest_name(path) == NULL)
        return atl_arena_format(arena, "%.*s.%s", (int)(below - path), path, below);
    return path;
}

const char *atl_mount_path_from_stored(const char *stored, struct atl_arena *arena)
{
    const char *path = unescape_path(stored, arena);
    const char *rest = atl_text_after(path, FOLDERS);
    if (rest != NULL && atl_path_name(rest) != rest && strcmp(atl_path_name(rest), FOLDER_MARK) == 0)
        return atl_arena_strndup(arena, rest, strlen(rest) - strlen(FOLDER_MARK));
    rest = atl_text_after(path, ATL_MOUNT_STORED_LOCKS);
    if (rest != NULL)
        return atl_arena_format(arena, ATL_MOUNT_LOCKS "%s/", rest);
    rest = atl_text_after(path, NODE_SECRETS);
    if (rest != NULL)
        return atl_arena_format(arena, "nodes/%s", rest);
    rest = skip_node(path);
    if (rest[0] == '.' && skip_guest_folder(rest + 1) != NULL)
        return atl_arena_format(arena, "%.*s%s", (int)(rest - path), path, rest + 1);
    return path;
}

static bool is_reserved(const char *path)
{
    static const char *const patterns[] = {".state",        ".folders",     "priv/.nodes",
                                           "priv/lock/*/*", "nodes/*/.lxc", "nodes/*/.qemu-server"};
    for (size_t i = 0; i < ATL_COUNT(patterns); i++)
        if (fnmatch(patterns[i], path, FNM_PATHNAME | FNM_LEADING_DIR) == 0)
            return true;
    return strcmp(atl_path_name(path), FOLDER_MARK) == 0;
}

int atl_mount_path_check(const char *path)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *stored = atl_mount_path_to_stored(path, &arena);
    if (strlen(stored) > STORED_PATH_MAX || strlen(atl_path_name(stored)) > STORED_PART_MAX)
        return ENAMETOOLONG;
    for (const char *at = stored; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            return EINVAL;
    if (is_reserved(path))
        return EPERM;
    return strcmp(atl_mount_path_from_stored(stored, &arena), path) == 0 ? 0 : EINVAL;
}

static bool is_private(const char *path)
{
    return strcmp(path, "priv") == 0 || atl_text_after(path, "priv/") != NULL;
}

bool atl_mount_path_is_secret(const char *path)
{
    /* An editor's copy of a key, such as ".pve-ssl.key.swp", is as secret as the key. */
    return is_private(path) || is_private(skip_node(path)) || strstr(atl_path_name(path), ".key") != NULL;
}
