/* Reads the files of the host's network; see files.h. */
#include "apply/host/files.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/formats/lines.h"

constexpr int SOURCES_DEPTH = 3;
constexpr int SOURCED_FILES_MAX = 256;

/* Anything but a regular file counts as empty. */
static enum atl_code read_bytes(const char *path, struct atl_buf *bytes, struct atl_error *err)
{
    struct stat st;
    atl_buf_text(bytes, "");
    if (stat(path, &st) < 0)
        return errno == ENOENT ? ATL_OK
                               : atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", path, strerror(errno));
    if (S_ISREG(st.st_mode) && access(path, R_OK) != 0 && errno == EACCES)
        return atl_fail(err, ATL_E_IO, NULL,
                        "sdn-agent may not read '%s'; give the file to the group atoll-sdn, with mode 640",
                        path);
    const struct atl_fs_read_options options = {.open_flags = O_NONBLOCK};
    return S_ISREG(st.st_mode) ? atl_fs_read(path, SDN_TEXT_MAX, &options, bytes, err) : ATL_OK;
}

static enum atl_code read_interfaces_file(const char *path, struct atl_arena *arena, struct sdn_file *file,
                                          struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(read_bytes(path, &bytes, err));
    if (bytes.length == 0)
        return ATL_OK;
    file->warnings.file = atl_arena_strdup(arena, path);
    enum atl_code code = sdn_interfaces_read(bytes.data, bytes.length, arena, file, NULL);
    /* One damaged file must not keep all bridges down. Its warning stays, and its intact start is used. */
    return code == ATL_OK ? code : sdn_interfaces_read(bytes.data, strlen(bytes.data), arena, file, err);
}

static enum atl_code read_sources(const char *base, size_t first, int depth, struct atl_arena *arena,
                                  struct sdn_file *file, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    size_t end = file->source_count;
    for (size_t i = first; i < end && code == ATL_OK; i++) {
        const char *slash = strrchr(base, '/');
        const char *pattern = file->sources[i];
        glob_t found = {0};
        if (pattern[0] != '/' && slash != NULL)
            pattern = atl_arena_format(arena, "%.*s/%s", (int)(slash - base), base, pattern);
        if (glob(pattern, 0, NULL, &found) == 0) {
            for (size_t k = 0; k < found.gl_pathc && k < SOURCED_FILES_MAX && code == ATL_OK; k++)
                code = read_interfaces_file(found.gl_pathv[k], arena, file, err);
        }
        globfree(&found);
    }
    if (code == ATL_OK && file->source_count > end && depth < SOURCES_DEPTH)
        code = read_sources(base, end, depth + 1, arena, file, err);
    return code;
}

enum atl_code sdn_read_interfaces(const char *path, struct atl_arena *arena, struct sdn_file *file,
                                  struct atl_error *err)
{
    ATL_TRY(read_interfaces_file(path, arena, file, err));
    return read_sources(path, 0, 1, arena, file, err);
}

enum atl_code sdn_host_parse(const char *path, const char *text, struct atl_arena *arena,
                             struct sdn_host_config **ret_config, struct atl_error *err)
{
    struct sdn_host_config *config = atl_arena_new(arena, struct sdn_host_config);
    config->path = path;
    config->text = text;
    config->file.warnings.file = path;
    ATL_TRY(sdn_interfaces_read(text, strlen(text), arena, &config->file, err));
    ATL_TRY(read_sources(path, 0, 1, arena, &config->file, err));
    *ret_config = config;
    return ATL_OK;
}

enum atl_code sdn_host_load(const char *path, struct atl_arena *arena, struct sdn_host_config **ret_config,
                            struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(read_bytes(path, &bytes, err));
    struct atl_warnings warnings = {.arena = arena, .file = path};
    const char *text = atl_text_decode(bytes.data, bytes.length, arena, &warnings);
    if (text == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", warnings.items[warnings.count - 1].text);
    return sdn_host_parse(path, text, arena, ret_config, err);
}

const char *sdn_host_find_staged(const char *path, struct atl_arena *arena)
{
    const char *staged = atl_arena_format(arena, "%s.new", path);
    return access(staged, F_OK) == 0 ? staged : NULL;
}

bool sdn_host_is_changing(const char *run_dir)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/network-apply/" SDN_CHANGING_FILE, run_dir);
    char text[16];
    if (atl_fs_read_text(path, text, sizeof text, NULL, NULL) != ATL_OK)
        return false;
    const pid_t pid = (pid_t)strtol(text, NULL, 10);
    return pid > 0 && (kill(pid, 0) == 0 || errno == EPERM);
}
