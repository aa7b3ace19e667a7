/* The cluster's files in this node's state folder. */
#include "cluster/node_files.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/daemons.h"
#include "io/fs.h"
#include "io/loop.h"

constexpr int FILE_MAX_BYTES = 1 << 20;
constexpr int WIPE_DESCRIPTORS = 16;

const char *config_node_files_path(const struct config_node_files *node_files, const char *name,
                                   struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s", node_files->dir, name);
}

/* --- files --- */

static void sync_folder_of(const char *path)
{
    char *dir ATL_FREE_AT_EXIT = atl_strdup(path);
    *strrchr(dir, '/') = '\0';
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return; /* a step lost in a power failure is repeated */
    (void)fsync(fd);
    (void)close(fd);
}

enum atl_code config_node_files_write(const struct config_node_files *node_files, const char *name,
                                      const struct atl_buf *content, struct atl_error *err)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, name);
    const struct atl_fs_replace_options durable = {.sync = true, .sync_folder = true};
    return atl_fs_replace(path, content->data, content->length, &durable, err);
}

enum atl_code config_node_files_read(const struct config_node_files *node_files, const char *name,
                                     struct atl_buf *content, struct atl_error *err)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, name);
    return atl_fs_read(path, FILE_MAX_BYTES, NULL, content, err);
}

enum atl_code config_node_files_rename(const struct config_node_files *node_files, const char *from,
                                       const char *to, struct atl_error *err)
{
    char *old_path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, from);
    char *new_path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, to);
    if (rename(old_path, new_path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", new_path, strerror(errno));
    sync_folder_of(new_path);
    return ATL_OK;
}

void config_node_files_remove(const struct config_node_files *node_files, const char *name)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, name);
    if (unlink(path) == 0)
        sync_folder_of(path);
}

static int wipe_one(const char *path, const struct stat *, int, struct FTW *at)
{
    return at->level == 0 ? 0 : remove(path);
}

enum atl_code config_node_files_empty(const struct config_node_files *node_files, const char *name,
                                      struct atl_error *err)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, name);
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", path, strerror(errno));
    if (nftw(path, wipe_one, WIPE_DESCRIPTORS, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot empty '%s': %s", path, strerror(errno));
    return ATL_OK;
}

/* --- cluster.conf --- */

enum atl_code config_node_files_conf(const struct config_node_files *node_files,
                                     struct config_cluster_conf *ret_conf, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct atl_error error = {0};
    enum atl_code code = config_node_files_read(node_files, CONFIG_CLUSTER_FILE, &text, &error);
    if (code == ATL_E_ABSENT) {
        *ret_conf = (struct config_cluster_conf){.state = CONFIG_ALONE};
        return ATL_OK;
    }
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    return config_cluster_conf_read(text.data ?: "", ret_conf, err);
}

enum atl_code config_node_files_set_conf(const struct config_node_files *node_files,
                                         const struct config_cluster_conf *conf, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_cluster_conf_write(conf, &text);
    return config_node_files_write(node_files, CONFIG_CLUSTER_FILE, &text, err);
}

enum atl_code config_node_files_leave(const struct config_node_files *node_files, const char *why,
                                      struct atl_error *err)
{
    config_node_files_remove(node_files, CONFIG_CLUSTER_FILE);
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&text, why ?: "");
    enum atl_code code =
        why != NULL ? config_node_files_write(node_files, "cluster.why", &text, err) : ATL_OK;
    static const char *const daemons[] = {"qdevice", "corosync", "etcd"};
    static const char *const folders[] = {"etcd", "corosync", "qdevice", "next"};
    for (size_t i = 0; i < ATL_COUNT(daemons) && code == ATL_OK; i++)
        code = config_daemon_set(node_files, daemons[i], CONFIG_DAEMON_DOWN, err);
    for (size_t i = 0; i < ATL_COUNT(folders) && code == ATL_OK; i++)
        code = config_node_files_empty(node_files, folders[i], err);
    config_node_files_remove(node_files, "ca.key");
    static const char *const names[] = {CONFIG_SEAL_FILE, CONFIG_GENERATION_FILE, "last.db", "last.db-wal",
                                        "last.db-shm"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        config_node_files_remove(node_files, names[i]);
    return code;
}
