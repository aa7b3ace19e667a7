/* Compresses and decompresses tar archives, and finds the configuration in one. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "backup/format/tar.h"
#include "backup/tar_reader.h"
#include "files.h"

static const struct compressor {
    const char *program;
    const char *format;
    const char *magic;
} compressors[] = {
    {"zstd", "tar.zst", "\x28\xb5\x2f\xfd"},
    {"gzip", "tar.gz", "\x1f\x8b"},
    {"lzop", "tar.lzo", "\x89LZO"},
    {"bzip2", "tar.bz2", "BZh"},
};

static enum atl_code become_filter(const char *program, const char *option, int in, int out,
                                   struct atl_error *err)
{
    if (dup2(in, STDIN_FILENO) >= 0 && dup2(out, STDOUT_FILENO) >= 0)
        (void)execlp(program, program, option, NULL); /* returns only on failure */
    return atl_fail(err, ATL_E_IO, NULL, "cannot run %s: %s", program, strerror(errno));
}

enum atl_code backup_files_compress(const Atoll__Backup__V1__FilesJob *job, int stream_fd, int archive_fd,
                                    struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *threads = atl_format("-cT%" PRIu32, job->threads > 0 ? job->threads : 1);
    if (strcmp(job->place->format, "tar.gz") == 0 && job->threads > 1 && access("/usr/bin/pigz", X_OK) == 0) {
        ATL_FREE_AT_EXIT char *option = atl_format("-p%" PRIu32, job->threads);
        return become_filter("pigz", option, stream_fd, archive_fd, err);
    }
    for (size_t i = 0; i < ATL_COUNT(compressors); i++) {
        const char *program = compressors[i].program;
        if (strcmp(job->place->format, compressors[i].format) == 0)
            return become_filter(program, strcmp(program, "zstd") == 0 ? threads : "-c", stream_fd,
                                 archive_fd, err);
    }
    return become_filter("cat", "-", stream_fd, archive_fd, err);
}

enum atl_code backup_files_decompress(int archive_fd, int stream_fd, struct atl_error *err)
{
    char start[8] = "";
    if (pread(archive_fd, start, sizeof start - 1, 0) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s", strerror(errno));
    for (size_t i = 0; i < ATL_COUNT(compressors); i++)
        if (strncmp(start, compressors[i].magic, strlen(compressors[i].magic)) == 0)
            return become_filter(compressors[i].program, "-dc", archive_fd, stream_fd, err);
    return become_filter("cat", "-", archive_fd, stream_fd, err);
}

static enum atl_code read_text(struct atl_tar_reader *reader, struct atl_buf *text, struct atl_error *err)
{
    struct atl_tar_block block = {0};
    enum atl_code code = ATL_OK;
    atl_buf_text(text, "");
    while (text->length <= BACKUP_FILES_TEXT_MAX && (code = atl_tar_read(reader, &block, err)) == ATL_OK &&
           block.bytes != NULL)
        atl_buf_add(text, block.bytes, block.size);
    return code;
}

enum atl_code backup_files_describe_archive(int archive_fd, struct atl_buf *config, struct atl_buf *firewall,
                                            struct atl_error *err)
{
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader =
        atl_tar_reader_new(archive_fd, &(struct atl_tar_options){.may_be_compressed = true});
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry != NULL) {
        if (strcmp(entry->path, ATL_TAR_CONFIG) == 0 && config->data == NULL)
            code = read_text(reader, config, err);
        else if (strcmp(entry->path, ATL_TAR_FIREWALL) == 0 && firewall->data == NULL)
            code = read_text(reader, firewall, err);
        else if (config->data != NULL)
            break;
    }
    return code;
}
