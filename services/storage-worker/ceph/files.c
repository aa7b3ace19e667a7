/* Keeps the copies of ceph.conf and of the admin's keyring, which Ceph's programs read. */
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ceph/node.h"
#include "io/fs.h"
#include "pure/base/text.h"

#define FOLDER  "/etc/ceph"
#define CONF    FOLDER "/ceph.conf"
#define KEYRING FOLDER "/ceph.client.admin.keyring"
#define HEADER  "# Atoll overwrites this copy. To change it on all nodes, run: atoll store edit ceph.conf\n"
constexpr int FILE_MAX_BYTES = 1 << 20;

static const char *read_file(const struct worker_ceph_job *node, const char *path)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    return atl_fs_read(path, FILE_MAX_BYTES, NULL, &text, NULL) == ATL_OK
               ? atl_arena_strdup(node->arena, text.data)
               : "";
}

static enum atl_code update(const struct worker_ceph_job *node, const char *path, const char *text,
                            mode_t mode, struct atl_error *err)
{
    const struct atl_fs_replace_options options = {.temporary =
                                                       atl_arena_format(node->arena, "%s.%d", path, getpid()),
                                                   .mode = mode,
                                                   .ignore_umask = true,
                                                   .sync = true};
    return strcmp(read_file(node, path), text) == 0 ? ATL_OK
                                                    : atl_fs_replace(path, text, strlen(text), &options, err);
}

/*
 * Returns the local copy of ceph.conf. An adopted configuration may name keyrings in /etc/pve/priv, so those
 * paths are changed to /etc/ceph.
 */
static const char *make_copy(const struct worker_ceph_job *node)
{
    static const char tree[] = "/etc/pve/priv/";
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *rest = node->login->conf;
    for (const char *at = NULL; (at = strstr(rest, tree)) != NULL; rest = at + strlen(tree))
        atl_buf_printf(&text, "%.*s" FOLDER "/", (int)(at - rest), rest);
    atl_buf_text(&text, rest);
    return atl_arena_format(node->arena, HEADER "%s", text.data);
}

enum atl_code worker_ceph_write_files(struct worker_ceph_job *node, struct atl_error *err)
{
    const char *old = read_file(node, CONF);
    if (old[0] != '\0' && strstr(old, HEADER) != old && strstr(old, node->login->fsid) == NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            CONF " belongs to another Ceph cluster; give its storages monhost and keyring, and remove it");
    if (mkdir(FOLDER, 0755) == 0)
        (void)chmod(FOLDER, 0755); /* QEMU must read the file, and reports it if it cannot */
    ATL_TRY(update(node, CONF, make_copy(node), 0644, err));
    return node->login->keyring == NULL ? ATL_OK : update(node, KEYRING, node->login->keyring, 0600, err);
}

enum atl_code worker_ceph_remove_files(struct worker_ceph_job *node, struct atl_error *err)
{
    if (!atl_text_begins(read_file(node, CONF), HEADER))
        return ATL_OK;
    return WORKER_CEPH_RUN(node, err, "coreutils", "rm", "-f", KEYRING,
                           WORKER_CEPH_DATA "/bootstrap-osd/ceph.keyring", CONF);
}
