/* Takes the files and chunks of a snapshot from the folder of a store. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "backup/reader.h"
#include "io/fs.h"

struct folder {
    char *store;
    struct atl_buf snapshot;
};

static enum atl_code read_file(const char *path, size_t max_bytes, struct atl_buf *bytes,
                               struct atl_error *err)
{
    atl_buf_reset(bytes);
    return atl_fs_read(path, max_bytes, &(struct atl_fs_read_options){.open_flags = O_NONBLOCK}, bytes, err);
}

static enum atl_code get_file(void *context, const char *name, struct atl_buf *bytes, struct atl_error *err)
{
    const struct folder *folder = context;
    if (!atl_pbs_name_valid(name))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid name for a file of a snapshot", name);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder->snapshot.data, name);
    return read_file(path, ATL_PBS_INDEX_BYTES_MAX, bytes, err);
}

static char *chunk_path(const struct folder *folder, const struct atl_pbs_digest *digest)
{
    char text[ATL_PBS_DIGEST_TEXT_SIZE];
    atl_pbs_digest_to_text(digest, text);
    return atl_format("%s/.chunks/%.4s/%s", folder->store, text, text);
}

static enum atl_code get_chunk(void *context, const struct atl_pbs_digest *digest, struct atl_buf *bytes,
                               struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = chunk_path(context, digest);
    return read_file(path, ATL_PBS_BLOB_MAX, bytes, err);
}

static bool locate_chunks(void *context, const struct atl_pbs_digest *digests, size_t count,
                          uint64_t *ret_places)
{
    for (size_t i = 0; i < count; i++) {
        ATL_FREE_AT_EXIT char *path = chunk_path(context, &digests[i]);
        struct stat info;
        ret_places[i] = stat(path, &info) == 0 ? info.st_ino : 0;
    }
    return true;
}

static void close_folder(void *context)
{
    struct folder *folder = context;
    free(folder->store);
    atl_buf_done(&folder->snapshot);
    free(folder);
}

enum atl_code atl_pbs_source_from_folder(const char *store, const char *ns,
                                         const struct atl_pbs_snapshot *snapshot,
                                         struct atl_pbs_source *ret_source, struct atl_error *err)
{
    if (!atl_pbs_namespace_valid(ns))
        return atl_fail(err, ATL_E_INVALID, "ns", "'%s' is not a valid namespace", ns);
    char name[ATL_PBS_SNAPSHOT_TEXT_SIZE];
    struct folder *folder = atl_new0(struct folder);
    folder->store = atl_strdup(store);
    atl_pbs_snapshot_to_text(snapshot, name);
    atl_buf_printf(&folder->snapshot, "%s/", store);
    atl_pbs_namespace_to_path(ns, &folder->snapshot);
    atl_buf_text(&folder->snapshot, name);
    if (access(folder->snapshot.data, F_OK) != 0) {
        (void)atl_fail(err, ATL_E_ABSENT, NULL, "cannot find the snapshot %s: %s", folder->snapshot.data,
                       strerror(errno));
        close_folder(folder);
        return ATL_E_ABSENT;
    }
    *ret_source = (struct atl_pbs_source){get_file, get_chunk, close_folder, folder, locate_chunks};
    return ATL_OK;
}
