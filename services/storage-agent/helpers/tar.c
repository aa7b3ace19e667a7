/*
 * atoll-storage-tar pack|unpack: converts between the folder at descriptor 4 and a tar archive at
 * descriptor 3. On failure, prints one line on stderr and exits with 1.
 */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "backup/file_writer.h"
#include "backup/tar_reader.h"
#include "backup/walk.h"
#include "io/fs.h"

enum { ARCHIVE_FD = 3, FOLDER_FD = 4, NAMES_BYTES_MAX = 16 << 20 };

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

static enum atl_code unpack_folder(struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    ATL_BUF_AT_EXIT struct atl_buf groups = {0};
    const struct atl_tar_options names = {.users = read_names("/etc/passwd", &users),
                                          .groups = read_names("/etc/group", &groups)};
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader = atl_tar_reader_new(ARCHIVE_FD, &names);
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor =
        atl_extractor_new(FOLDER_FD, &(struct atl_extract_options){.needs_devices = true});
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry != NULL)
        code = atl_tar_extract(reader, extractor, entry, err);
    if (code != ATL_OK)
        return code;
    char rest[4096];
    while (atl_read_all(ARCHIVE_FD, rest, sizeof rest) > 0)
        continue; /* GNU tar pads its archives, and the writer must not meet a closed pipe */
    return atl_extractor_finish(extractor, err);
}

int main(int argc, char **argv)
{
    struct atl_error error = {0};
    const bool packs = argc == 2 && strcmp(argv[1], "pack") == 0;
    if (!packs && (argc != 2 || strcmp(argv[1], "unpack") != 0)) {
        (void)fprintf(stderr, "usage: atoll-storage-tar pack|unpack\n");
        return 2;
    }
    if ((packs ? pack_folder(&error) : unpack_folder(&error)) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    return 1;
}
