/* The type "secrets", which no storage has: each volume stands for the files with the secrets of a storage.
 */
#include <errno.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "drivers/driver.h"

/* See worker_write_secret() for the names. */
static enum atl_code find_files(const struct worker_call *call, const char *storage, glob_t *ret_found,
                                struct atl_error *err)
{
    const char *pattern =
        worker_private_path(call, "secrets", atl_arena_format(call->arena, "%s:*", storage));
    const int result = glob(pattern, GLOB_ERR, NULL, ret_found);
    return result == 0 || result == GLOB_NOMATCH ? ATL_OK
                                                 : atl_fail(err, ATL_E_IO, NULL, "cannot list '%s'", pattern);
}

static enum atl_code list_storages(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(globfree) glob_t found = {0};
    ATL_TRY(find_files(call, "*", &found, err));
    const char *last = "";
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *storage = strrchr(found.gl_pathv[i], '/') + 1;
        storage[strcspn(storage, ":")] = '\0';
        if (strcmp(storage, last) != 0)
            (void)worker_add_volume(call, storage, 0);
        last = storage;
    }
    return ATL_OK;
}

static enum atl_code remove_secrets(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(globfree) glob_t found = {0};
    ATL_TRY(find_files(call, call->in->volume, &found, err));
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (unlink(found.gl_pathv[i]) != 0 && errno != ENOENT)
            return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", found.gl_pathv[i],
                            strerror(errno));
    return ATL_OK;
}

const struct worker_verb worker_secrets[] = {
    {ATL_VERB_LIST, list_storages},
    {ATL_VERB_REMOVE, remove_secrets},
    {0},
};
