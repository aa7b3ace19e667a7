/*
 * atoll-storage-tar pack|unpack|receive|receive-unprivileged: converts between the folder at descriptor 4 and
 * a tar archive at descriptor 3. On failure, prints one line on stderr and exits with 1. The last two unpack
 * an archive from outside of the cluster; see storage_archive_unpack_foreign().
 */
/*
 * Security of storage-tar. User: atoll-storage, with the capabilities for files. Outside input: the files of
 * containers.
 */
#include <endian.h>
#include <errno.h>
#include <linux/capability.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "backup/file_writer.h"
#include "backup/tar_reader.h"
#include "backup/walk.h"
#include "io/fs.h"

constexpr int ARCHIVE_FD = 3;
constexpr int FOLDER_FD = 4;
constexpr int NAMES_BYTES_MAX = 16 << 20;
constexpr int UNPRIVILEGED_FIRST_ID = 100000;
constexpr int UNPRIVILEGED_ID_COUNT = 65536;

enum action { PACK, UNPACK, RECEIVE, RECEIVE_UNPRIVILEGED };

struct pack_op {
    struct atl_walker *walker;
    struct atl_file_writer *writer;
    dev_t device;
};

static enum atl_code pack_file(const struct pack_op *op, const struct atl_walk_item *item,
                               const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct stat after;
    ATL_CLOSE_AT_EXIT int fd = atl_walk_open(item);
    if (fd < 0)
        return atl_walk_fail(item->path, err);
    ATL_TRY(atl_file_writer_add(op->writer, entry, &(struct atl_file_content){.fd = fd, .size = entry->size},
                                err));
    if (fstat(fd, &after) == 0 && after.st_ctim.tv_sec == item->info.st_ctim.tv_sec &&
        after.st_ctim.tv_nsec == item->info.st_ctim.tv_nsec)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "'/%.200s' changed while it was read", item->path);
}

static enum atl_code pack_item(const struct atl_walk_item *item, void *user, struct atl_error *err)
{
    struct pack_op *op = user;
    if (S_ISSOCK(item->info.st_mode)) /* tar has no sockets, so nothing may link to one */
        return ATL_OK;
    if (atl_pxar_path_depth(item->path) >= ATL_PXAR_DEPTH_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the folders in '/%.200s' are nested too deeply", item->path);
    struct atl_pxar_entry entry = atl_walker_describe(op->walker, item);
    ATL_TRY(atl_walker_complete(op->walker, item, &entry, err));
    if (entry.kind == ATL_PXAR_FILE)
        return pack_file(op, item, &entry, err);
    ATL_TRY(atl_file_writer_add(op->writer, &entry, &(struct atl_file_content){.fd = -1}, err));
    if (entry.kind != ATL_PXAR_FOLDER || atl_walk_is_mount(item, op->device))
        return ATL_OK;
    return atl_walk_items(item, pack_item, op, err);
}

static enum atl_code pack_folder(struct atl_error *err)
{
    struct atl_walk_item root = {.path = "", .fd = FOLDER_FD};
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) /* each level of folders takes two descriptors */
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max});
    if (fstat(FOLDER_FD, &root.info) != 0)
        return atl_walk_fail(root.path, err);
    ATL_WALKER_AT_EXIT struct atl_walker *walker = atl_walker_new(false);
    ATL_FILE_WRITER_AT_EXIT struct atl_file_writer writer;
    atl_file_writer_init(&writer, ARCHIVE_FD, false);
    ATL_TRY(pack_item(&root, &(struct pack_op){walker, &writer, root.info.st_dev}, err));
    return atl_file_writer_finish(&writer, err);
}

static const char *read_names(const char *path, struct atl_buf *text)
{
    return atl_fs_read(path, NAMES_BYTES_MAX, NULL, text, NULL) == ATL_OK ? text->data : NULL;
}

/* Leaves the process with the folder as its root, and with what it needs to write files of any owner. */
static enum atl_code enter_folder(struct atl_error *err)
{
    const uint32_t kept =
        1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_FSETID | 1U << CAP_SETFCAP;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{.effective = kept, .permitted = kept}};
    if (unshare(CLONE_NEWNET | CLONE_NEWIPC) != 0 || fchdir(FOLDER_FD) != 0 || chroot(".") != 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(SYS_capset, &header, data) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot confine the unpacking to the volume: %s",
                        strerror(errno));
    return ATL_OK;
}

static bool is_unprivileged(uint32_t id)
{
    return id - UNPRIVILEGED_FIRST_ID < UNPRIVILEGED_ID_COUNT;
}

/* Without the id of a container's root, the capabilities of a file would be those of the host. */
static bool has_host_capabilities(const struct atl_pxar_entry *entry)
{
    for (size_t i = 0; i < entry->xattr_count; i++) {
        struct vfs_ns_cap_data data = {0};
        if (entry->xattrs[i].size == sizeof data)
            memcpy(&data, entry->xattrs[i].value, sizeof data);
        if (strcmp(entry->xattrs[i].name, "security.capability") == 0 &&
            !is_unprivileged(le32toh(data.rootid)))
            return true;
    }
    return false;
}

static enum atl_code check_owner(const struct atl_pxar_entry *entry, struct atl_error *err)
{
    if (entry->kind == ATL_PXAR_HARDLINK ||
        (is_unprivileged(entry->uid) && is_unprivileged(entry->gid) && !has_host_capabilities(entry)))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        "Permission check failed (/, Sys.Modify) for '/%.200s': its owner or its capabilities are not "
        "those of an unprivileged container",
        entry->path);
}

static enum atl_code unpack_folder(enum action action, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    ATL_BUF_AT_EXIT struct atl_buf groups = {0};
    const struct atl_tar_options names = {.users = read_names("/etc/passwd", &users),
                                          .groups = read_names("/etc/group", &groups)};
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader = atl_tar_reader_new(ARCHIVE_FD, &names);
    if (action != UNPACK)
        ATL_TRY(enter_folder(err));
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor =
        atl_extractor_new(FOLDER_FD, &(struct atl_extract_options){.needs_devices = action == UNPACK});
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry != NULL) {
        if (action == RECEIVE_UNPRIVILEGED)
            ATL_TRY(check_owner(entry, err));
        code = atl_tar_extract(reader, extractor, entry, err);
    }
    if (code != ATL_OK)
        return code;
    char rest[4096];
    while (atl_read_all(ARCHIVE_FD, rest, sizeof rest) > 0)
        continue; /* GNU tar pads its archives, and the writer must not meet a closed pipe */
    return atl_extractor_finish(extractor, err);
}

int main(int argc, char **argv)
{
    static const char *const names[] = {"pack", "unpack", "receive", "receive-unprivileged"};
    struct atl_error error = {0};
    enum action action = PACK;
    while (argc == 2 && action < ATL_COUNT(names) && strcmp(argv[1], names[action]) != 0)
        action++;
    if (argc != 2 || action == ATL_COUNT(names)) {
        (void)fprintf(stderr, "usage: atoll-storage-tar pack|unpack|receive|receive-unprivileged\n");
        return 2;
    }
    const bool has_failed = (action == PACK ? pack_folder(&error) : unpack_folder(action, &error)) != ATL_OK;
    if (has_failed)
        (void)fprintf(stderr, "%s\n", error.text);
    if (action >= RECEIVE)
        _exit(has_failed ? 1 : 0); /* the handlers of exit() would look for files in the volume */
    return has_failed;
}
