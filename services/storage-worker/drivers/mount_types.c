/* The types nfs, cifs, glusterfs and cephfs: how each is mounted and scanned. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "drivers/ceph.h"
#include "drivers/mount.h"
#include "pure/base/foreign.h"

constexpr atl_ns SCAN_TIMEOUT = 15 * ATL_SECOND;
#define CEPH_FUSE "/usr/bin/ceph-fuse"

static const char *in_brackets(const struct worker_call *call, const char *server)
{
    return strchr(server, ':') != NULL ? atl_arena_format(call->arena, "[%s]", server) : server;
}

/* The storage's options come last, so that they override the others. */
static const char *with_options(const struct worker_call *call, const char *options)
{
    const char *own = call->settings->options;
    return own != NULL ? atl_arena_format(call->arena, "%s,%s", options, own) : options;
}

static const char *port_of(const struct worker_call *call, const char *usual)
{
    const char *found = strstr(with_options(call, ""), ",port=");
    const char *digits = found != NULL ? found + strlen(",port=") : "0";
    return digits[0] != '0' ? atl_arena_strndup(call->arena, digits, strcspn(digits, ",")) : usual;
}

static enum atl_code run_mount(struct worker_call *call, const char *const *argv, const char *package,
                               struct atl_error *err)
{
    const struct atl_tool tool = {.argv = argv, .package = package, .timeout = WORKER_MOUNT_TIMEOUT};
    return worker_run(call, &tool, NULL, err);
}

/* --- nfs --- */

static const char *nfs_source(const struct worker_call *call)
{
    return atl_arena_format(call->arena, "%s:%s", in_brackets(call, call->settings->server),
                            call->settings->export);
}

static enum atl_code run_mount_nfs(struct worker_call *call, const char *options, struct atl_error *err)
{
    const char *const argv[] = {
        "mount.nfs", nfs_source(call), call->settings->path, "-o", with_options(call, options), NULL};
    return run_mount(call, argv, "nfs-common", err);
}

/* Reads a new file back from the server. An export that takes no file cannot be tested. */
static bool returns_wrong_bytes(const struct worker_call *call)
{
    constexpr int SAMPLE_BYTES = 4096;
    alignas(SAMPLE_BYTES) char written[SAMPLE_BYTES];
    alignas(SAMPLE_BYTES) char returned[SAMPLE_BYTES];
    char *path = atl_arena_format(call->arena, "%s/.atoll-probe-XXXXXX", call->settings->path);
    memset(written, 'a', sizeof written);
    const int fd = mkostemp(path, O_DIRECT | O_CLOEXEC);
    if (fd < 0)
        return false;
    const bool is_wrong = pwrite(fd, written, sizeof written, 0) == SAMPLE_BYTES &&
                          (pread(fd, returned, sizeof returned, 0) != SAMPLE_BYTES ||
                           memcmp(written, returned, sizeof written) != 0);
    (void)close(fd);
    (void)unlink(path);
    return is_wrong;
}

/* nfs-ganesha before 6.2 offers version 4.2, but answers the reads of Linux 6.6 and later with no data. */
static enum atl_code mount_nfs(struct worker_call *call, struct atl_error *err)
{
    const char *own = with_options(call, "");
    const char *path = call->settings->path;
    const bool is_tcp = strstr(own, "udp") == NULL && strstr(own, "rdma") == NULL;
    if (is_tcp)
        ATL_TRY(worker_probe_port(call->settings->server, port_of(call, "2049"), err));
    ATL_TRY(run_mount_nfs(call, "retry=0", err));
    const bool has_version =
        strstr(own, "vers") != NULL || strstr(own, ",v3") != NULL || strstr(own, ",v4") != NULL;
    if (has_version || !returns_wrong_bytes(call))
        return ATL_OK;
    if (umount2(path, MNT_DETACH) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unmount '%s': %s", path, strerror(errno));
    return run_mount_nfs(call, "retry=0,vers=4.1", err);
}

static enum atl_code nfs_status(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->server, "server", err) != ATL_OK ||
        worker_require(call->settings->export, "export", err) != ATL_OK)
        return ATL_E_INVALID;
    return worker_mount_status(call, &(const struct worker_mount){nfs_source(call), "nfs", mount_nfs}, err);
}

/* A server that has only version 4 cannot list its exports. */
static enum atl_code nfs_scan(struct worker_call *call, struct atl_error *err)
{
    const char *const argv[] = {"showmount", "--no-headers", "--exports", "--", call->settings->server, NULL};
    const struct atl_tool tool = {.argv = argv, .package = "nfs-common", .timeout = SCAN_TIMEOUT};
    if (worker_require(call->settings->server, "server", err) != ATL_OK)
        return ATL_E_INVALID;
    ATL_TRY(worker_probe_port(call->settings->server, "111", err));
    return worker_scan(call, &tool, WORKER_EXPORTS, err);
}

const struct worker_verb worker_nfs[] = {
    {ATL_VERB_STATUS, nfs_status},
    {ATL_VERB_SCAN, nfs_scan},
    {0},
};

/* --- cifs --- */

/* mount.cifs and smbclient read the same form. */
static enum atl_code write_login(struct worker_call *call, const char **ret_path, struct atl_error *err)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    const char *password = call->credential ?: "";
    const char *domain = settings->domain ?: "";
    if (strpbrk(atl_arena_format(call->arena, "%s%s%s", settings->username, password, domain), "\r\n") !=
        NULL)
        return atl_fail(err, ATL_E_INVALID, "username", "a user name, password or domain has a line break");
    const char *text =
        atl_arena_format(call->arena, "username=%s\npassword=%s\n", settings->username, password);
    if (domain[0] != '\0')
        text = atl_arena_format(call->arena, "%sdomain=%s\n", text, domain);
    return worker_write_secret(call, atl_arena_format(call->arena, "login-%d", getpid()), text, ret_path,
                               err);
}

static const char *cifs_source(const struct worker_call *call)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    return atl_arena_format(call->arena, "//%s/%s%s", settings->server, settings->share,
                            settings->subdir ?: "");
}

/*
 * SMB has no owners that libvirt could change, so QEMU's group gets all files. Its locks are mandatory:
 * without nobrl, QEMU's locks would block its own writes to the header of an image.
 */
static enum atl_code mount_cifs(struct worker_call *call, struct atl_error *err)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    const struct passwd *qemu = getpwnam("libvirt-qemu");
    const char *login = NULL;
    ATL_TRY(worker_probe_port(settings->server, port_of(call, "445"), err));
    if (settings->username != NULL)
        ATL_TRY(write_login(call, &login, err));
    const char *options =
        atl_arena_format(call->arena, "soft,nobrl,file_mode=0660,dir_mode=0755,gid=%u,vers=%s,%s%s",
                         qemu != NULL ? qemu->pw_gid : 0, settings->smbversion ?: "default",
                         login != NULL ? "credentials=" : "guest,username=guest", login ?: "");
    const char *const argv[] = {"mount.cifs", cifs_source(call),           settings->path,
                                "-o",         with_options(call, options), NULL};
    enum atl_code code = run_mount(call, argv, "cifs-utils", err);
    if (login != NULL)
        (void)unlink(login);
    return code;
}

static enum atl_code cifs_status(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->server, "server", err) != ATL_OK ||
        worker_require(call->settings->share, "share", err) != ATL_OK)
        return ATL_E_INVALID;
    return worker_mount_status(call, &(const struct worker_mount){cifs_source(call), "cifs", mount_cifs},
                               err);
}

static enum atl_code cifs_scan(struct worker_call *call, struct atl_error *err)
{
    const char *login = NULL;
    if (worker_require(call->settings->server, "server", err) != ATL_OK)
        return ATL_E_INVALID;
    ATL_TRY(worker_probe_port(call->settings->server, "445", err));
    if (call->settings->username != NULL)
        ATL_TRY(write_login(call, &login, err));
    const char *const argv[] = {
        "smbclient", "--grepable", atl_arena_format(call->arena, "--list=%s", call->settings->server),
        login != NULL ? atl_arena_format(call->arena, "--authentication-file=%s", login) : "--no-pass", NULL};
    const struct atl_tool tool = {.argv = argv, .package = "smbclient", .timeout = SCAN_TIMEOUT};
    enum atl_code code = worker_scan(call, &tool, WORKER_SHARES, err);
    if (login != NULL)
        (void)unlink(login);
    return code;
}

const struct worker_verb worker_cifs[] = {
    {ATL_VERB_STATUS, cifs_status},
    {ATL_VERB_SCAN, cifs_scan},
    {0},
};

/* --- glusterfs --- */

/*
 * Either server can hand out the description of the volume. The transport "unix" means the server on this
 * node. The FUSE client of GlusterFS 10 cannot use its socket, so it takes the loopback address.
 */
static const char *choose_gluster_server(const Atoll__Storage__V1__Config *settings)
{
    if (settings->transport != NULL && strcmp(settings->transport, "unix") == 0)
        return "127.0.0.1";
    const bool takes_second =
        settings->server2 != NULL && worker_probe_port(settings->server, "24007", NULL) != ATL_OK;
    return takes_second ? settings->server2 : settings->server;
}

static enum atl_code mount_glusterfs(struct worker_call *call, struct atl_error *err)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    const char *server = choose_gluster_server(settings);
    const bool is_rdma = settings->transport != NULL && strcmp(settings->transport, "rdma") == 0;
    const char *const argv[] = {
        "mount.glusterfs", atl_arena_format(call->arena, "%s:/%s", server, settings->volume),
        settings->path,    is_rdma ? "-o" : NULL,
        "transport=rdma",  NULL};
    if (strchr(settings->path, ' ') != NULL) /* the program is a shell script, which splits the path */
        return atl_fail(err, ATL_E_INVALID, "path", "GlusterFS cannot be mounted at a path with a space");
    ATL_TRY(worker_probe_port(server, "24007", err));
    return run_mount(call, argv, "glusterfs-client", err);
}

static enum atl_code glusterfs_status(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->server, "server", err) != ATL_OK ||
        worker_require(call->settings->volume, "volume", err) != ATL_OK)
        return ATL_E_INVALID;
    const char *source =
        atl_arena_format(call->arena, "%s:/%s", call->settings->server, call->settings->volume);
    return worker_mount_status(call, &(const struct worker_mount){source, "glusterfs", mount_glusterfs}, err);
}

static enum atl_code glusterfs_scan(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->server, "server", err) != ATL_OK)
        return ATL_E_INVALID;
    const char *const argv[] = {"gluster",
                                atl_arena_format(call->arena, "--remote-host=%s", call->settings->server),
                                "volume", "list", NULL};
    const struct atl_tool tool = {.argv = argv, .package = "glusterfs-cli", .timeout = SCAN_TIMEOUT};
    ATL_TRY(worker_probe_port(call->settings->server, "24007", err));
    return worker_scan(call, &tool, WORKER_NAMES, err);
}

const struct worker_verb worker_glusterfs[] = {
    {ATL_VERB_STATUS, glusterfs_status},
    {ATL_VERB_SCAN, glusterfs_scan},
    {0},
};

/* --- cephfs --- */

static const char *cephfs_folder(const struct worker_call *call)
{
    return call->settings->subdir ?: "/";
}

static enum atl_code mount_ceph_fuse(struct worker_call *call, const struct worker_ceph *ceph,
                                     const char *key_file, struct atl_error *err)
{
    struct atl_arena *arena = call->arena;
    if (access(CEPH_FUSE, X_OK) != 0)
        return atl_fail(err, ATL_E_IO, NULL,
                        "this node lacks ceph-fuse; install the Debian package ceph-fuse");
    const char *argv[14] = {"setsid", /* the daemon would end with the process group of its starter */
                            "--wait",
                            CEPH_FUSE,
                            atl_arena_format(arena, "--conf=%s", ceph->conf),
                            atl_arena_format(arena, "--id=%s", ceph->user),
                            atl_arena_format(arena, "--client_mountpoint=%s", cephfs_folder(call)),
                            "--client_mount_timeout=10",
                            "--admin_socket=",
                            call->settings->path};
    size_t count = 9;
    if (ceph->monitors != NULL)
        argv[count++] = atl_arena_format(arena, "--mon_host=%s", ceph->monitors);
    if (key_file != NULL)
        argv[count++] = atl_arena_format(arena, "--keyfile=%s", key_file);
    if (call->settings->fs_name != NULL)
        argv[count] = atl_arena_format(arena, "--client_fs=%s", call->settings->fs_name);
    return run_mount(call, argv, "util-linux", err);
}

static enum atl_code mount_cephfs(struct worker_call *call, struct atl_error *err)
{
    struct atl_arena *arena = call->arena;
    struct worker_ceph ceph;
    const char *key_file = NULL;
    ATL_TRY(worker_ceph_describe(call, &ceph, err));
    if (ceph.key != NULL)
        ATL_TRY(worker_write_secret(call, "key", ceph.key, &key_file, err));
    if (call->settings->fuse)
        return mount_ceph_fuse(call, &ceph, key_file, err);
    /* By default, the mount stays dead after the metadata server has evicted this node. */
    const char *options = atl_arena_format(arena, "name=%s,conf=%s,mount_timeout=10,recover_session=clean",
                                           ceph.user, ceph.conf);
    if (key_file != NULL)
        options = atl_arena_format(arena, "%s,secretfile=%s", options, key_file);
    if (call->settings->fs_name != NULL)
        options = atl_arena_format(arena, "%s,mds_namespace=%s", options, call->settings->fs_name);
    const char *source = atl_arena_format(arena, "%s:%s", ceph.monitors ?: "", cephfs_folder(call));
    const char *const argv[] = {"mount.ceph", source, call->settings->path, "-o", with_options(call, options),
                                NULL};
    struct atl_error cause = {0};
    enum atl_code code = run_mount(call, argv, "ceph-common", &cause);
    return code == ATL_OK ? code
                          : atl_fail(err, code, cause.field, "%s%s", cause.text,
                                     atl_foreign_says(cause.text, ATL_MOUNT_LACKS_KERNEL_DRIVER)
                                         ? "; set fuse=1 to mount it without the kernel"
                                         : "");
}

/* The list of monitors may change while the file system stays the same. */
static enum atl_code cephfs_status(struct worker_call *call, struct atl_error *err)
{
    const char *name = call->settings->fs_name;
    const char *source = atl_arena_format(call->arena, "CephFS %s:%s", name ?: "", cephfs_folder(call));
    return worker_mount_status(call, &(const struct worker_mount){source, "ceph", mount_cephfs}, err);
}

const struct worker_verb worker_cephfs[] = {
    {ATL_VERB_STATUS, cephfs_status},
    {ATL_VERB_IDENTIFY, worker_ceph_identify},
    {0},
};
