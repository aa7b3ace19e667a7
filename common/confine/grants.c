/* The list of the files that the program may open. */
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "confine/confine.h"
#include "io/confine.h"
#include "io/fs.h"
#include "pure/storage/qcow2.h"

constexpr int HEAD_BYTES = 65536;
constexpr int BLOCK_BYTES = 4096;
constexpr int CHAIN_MAX = 1024;

static void add_file(struct atl_confine_grants *grants, const char *path, bool is_written)
{
    const struct atl_confine_file file = {atl_arena_strdup(&grants->arena, path), is_written, grants->files};
    grants->files = atl_arena_copy(&grants->arena, &file, sizeof file);
}

/* It avoids the page cache where it can, because another node may have changed a shared device. */
static struct atl_qcow2_backing read_backing(const char *path, struct atl_arena *arena)
{
    static alignas(BLOCK_BYTES) uint8_t head[HEAD_BYTES];
    ATL_CLOSE_AT_EXIT int fd = atl_confine_open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    (void)fcntl(fd, F_SETFL, O_DIRECT);
    ssize_t size = pread(fd, head, sizeof head, 0);
    if (size < 0 && fcntl(fd, F_SETFL, 0) == 0)
        size = pread(fd, head, sizeof head, 0);
    return atl_qcow2_find_backing(path, head, size > 0 ? (size_t)size : 0,
                                  arena); /* the program reports errors */
}

static void add_backing_files(struct atl_confine_grants *grants, const char *path)
{
    struct atl_qcow2_backing backing = {.path = path, .is_qcow2 = true};
    for (unsigned int depth = 0; backing.is_qcow2 && depth < CHAIN_MAX; depth++) {
        backing = read_backing(backing.path, &grants->arena);
        if (backing.path == NULL)
            return;
        add_file(grants, backing.path, false);
    }
}

bool atl_confine_add(struct atl_confine_grants *grants, const char *option, const char *path)
{
    static const struct {
        const char *option;
        bool is_written, has_chain;
    } kinds[] = {{ATL_CONFINE_READ, false, false},
                 {ATL_CONFINE_WRITE, true, false},
                 {ATL_CONFINE_READ_CHAIN, false, true},
                 {ATL_CONFINE_WRITE_CHAIN, true, true}};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        if (strcmp(option, kinds[i].option) != 0)
            continue;
        add_file(grants, path, kinds[i].is_written);
        if (kinds[i].has_chain)
            add_backing_files(grants, path);
        return true;
    }
    return false;
}

static void receive_grants(struct atl_confine_grants *grants)
{
    char message[PATH_MAX + 32];
    for (ssize_t size; (size = recv(grants->socket, message, sizeof message - 1, MSG_DONTWAIT)) > 0;) {
        message[size] = '\0';
        char *path = message;
        const char *option = strsep(&path, " ");
        if (path != NULL)
            (void)atl_confine_add(grants, option, path);
    }
}

bool atl_confine_allows(struct atl_confine_grants *grants, const char *path, bool is_written)
{
    if (grants->socket >= 0)
        receive_grants(grants);
    for (const struct atl_confine_file *file = grants->files; file != NULL; file = file->next)
        if (strcmp(file->path, path) == 0 && (file->is_written || !is_written))
            return true;
    return false;
}
