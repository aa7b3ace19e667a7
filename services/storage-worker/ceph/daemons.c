/* Creates and removes the folders of monitors, managers and metadata servers. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ceph/node.h"
#include "io/fs.h"
#include "pure/formats/lines.h"

char *worker_ceph_daemon_folder(const struct worker_ceph_job *node, const char *kind, const char *name)
{
    return atl_arena_format(node->arena, WORKER_CEPH_DATA "/%s/ceph-%s", kind, name);
}

static enum atl_code remove_folder(struct worker_ceph_job *node, const char *path, struct atl_error *err)
{
    return WORKER_CEPH_RUN(node, err, "coreutils", "rm", "-rf", "--one-file-system", path);
}

enum atl_code worker_ceph_begin_folder(struct worker_ceph_job *node, const char *kind, const char *name,
                                       const char **ret_draft, struct atl_error *err)
{
    const char *parent = atl_arena_format(node->arena, WORKER_CEPH_DATA "/%s", kind);
    if (access(atl_arena_format(node->arena, "/usr/bin/ceph-%s", kind), X_OK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "ceph binary not installed: ceph-%s; run 'atoll ceph install'", kind);

    *ret_draft = atl_arena_format(node->arena, "%s/.new-%s", parent, name);
    ATL_TRY(WORKER_CEPH_RUN(node, err, "coreutils", "install", "-d", "-o", "ceph", "-g", "ceph", parent));
    ATL_TRY(remove_folder(node, *ret_draft, err));
    if (mkdir(*ret_draft, 0700) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create %s: %s", *ret_draft, strerror(errno));
    return ATL_OK;
}

enum atl_code worker_ceph_commit_folder(struct worker_ceph_job *node, const char *draft, const char *kind,
                                        const char *name, struct atl_error *err)
{
    ATL_TRY(WORKER_CEPH_RUN(node, err, "coreutils", "chown", "-R", "ceph:ceph", draft));
    ATL_CLOSE_AT_EXIT int parent =
        open(atl_arena_format(node->arena, WORKER_CEPH_DATA "/%s", kind), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0 || rename(draft, worker_ceph_daemon_folder(node, kind, name)) != 0 || fsync(parent) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot rename %s: %s", draft, strerror(errno));
    return ATL_OK;
}

/*
 * Creates a monitor's data in `draft`. Only the first monitor needs a map; later ones ask those in mon_host.
 */
static enum atl_code fill_monitor(struct worker_ceph_job *node, const char *draft, struct atl_error *err)
{
    const Atoll__Ceph__V1__Job *job = node->job;
    const char *map = worker_private_path(node->call, "ceph", "monmap");
    const char *keyring = NULL;
    if (node->login->mon_keyring == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the tree lacks priv/ceph.mon.keyring");

    enum atl_code code = worker_write_secret(node->call, "mon", node->login->mon_keyring, &keyring, err);
    if (code == ATL_OK && job->address != NULL)
        code = WORKER_CEPH_RUN(node, err, "ceph-base", "monmaptool", "--create", "--clobber", "--fsid",
                               node->login->fsid, "--addv", job->name, job->address, map);
    if (code == ATL_OK)
        code = WORKER_CEPH_RUN(node, err, "ceph-mon", "ceph-mon", "--mkfs", "--id", job->name, "--mon-data",
                               draft, "--log-file=/dev/null", "--keyring", keyring,
                               job->address != NULL ? "--monmap" : NULL, map);
    (void)unlink(keyring);
    return code;
}

static enum atl_code fill_folder(struct worker_ceph_job *node, const char *draft, struct atl_error *err)
{
    static const char manager[] = "\"mon\",\"allow profile mgr\",\"osd\",\"allow *\",\"mds\",\"allow *\"";
    static const char server[] =
        "\"mon\",\"profile mds\",\"mgr\",\"profile mds\",\"osd\",\"allow rwx\",\"mds\",\"allow *\"";
    const char *kind = node->job->kind;
    if (strcmp(kind, "mon") == 0)
        return fill_monitor(node, draft, err);
    return worker_ceph_fetch_key(node, atl_arena_format(node->arena, "%s.%s", kind, node->job->name),
                                 strcmp(kind, "mgr") == 0 ? manager : server,
                                 atl_arena_format(node->arena, "%s/keyring", draft), err);
}

enum atl_code worker_ceph_create_daemon(struct worker_ceph_job *node, struct atl_error *err)
{
    const char *kind = node->job->kind;
    const char *name = node->job->name;
    const char *draft = NULL;
    if (access(worker_ceph_daemon_folder(node, kind, name), F_OK) == 0)
        return worker_ceph_control_daemon(node, ATL_CEPH_CREATE, kind, name, err);
    ATL_TRY(worker_ceph_begin_folder(node, kind, name, &draft, err));
    ATL_TRY(fill_folder(node, draft, err));
    ATL_TRY(worker_ceph_commit_folder(node, draft, kind, name, err));
    return worker_ceph_control_daemon(node, ATL_CEPH_CREATE, kind, name, err);
}

enum atl_code worker_ceph_remove_daemon(struct worker_ceph_job *node, struct atl_error *err)
{
    ATL_TRY(worker_ceph_control_daemon(node, ATL_CEPH_REMOVE, node->job->kind, node->job->name, err));
    return remove_folder(node, worker_ceph_daemon_folder(node, node->job->kind, node->job->name), err);
}

enum atl_code worker_ceph_switch_daemon(struct worker_ceph_job *node, struct atl_error *err)
{
    return worker_ceph_control_daemon(node, node->action, node->job->kind, node->job->name, err);
}

enum atl_code worker_ceph_sync(struct worker_ceph_job *node, struct atl_error *err)
{
    const Atoll__Ceph__V1__Host *host = node->report->host;
    if (!worker_ceph_has_systemd())
        ATL_TRY(worker_ceph_inspect(node, err));

    for (size_t i = 0; i < host->n_daemons; i++) {
        char *name = atl_arena_strdup(node->arena, host->daemons[i]);
        const char *kind = strsep(&name, ".");
        if (!worker_ceph_is_enabled(node, kind, name))
            ATL_TRY(worker_ceph_control_daemon(node, ATL_CEPH_CREATE, kind, name, err));
    }
    return ATL_OK;
}

enum atl_code worker_ceph_new_key(struct worker_ceph_job *node, struct atl_error *err)
{
    char *key = NULL;
    const enum atl_code code = worker_ceph_run(
        node, "ceph-common", (const char *const[]){"ceph-authtool", "--gen-print-key", NULL}, &key, err);
    node->report->text = code == ATL_OK ? atl_text_trim(key) : NULL;
    return code;
}
