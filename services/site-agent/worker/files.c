/* Reads and writes the section files of sites and plans. */
#include <string.h>

#include "worker/api.h"

enum atl_code site_file_read(struct atl_oneshot *call, const struct atl_collection *collection,
                             struct site_file *file, struct atl_error *err)
{
    ATL_TRY(atl_oneshot_read(call, collection->path, &file->file, err));
    file->file.path = collection->path;
    file->objects = (struct atl_objects){.collection = collection, .arena = call->arena};
    return atl_objects_read(&file->objects, file->file.bytes, file->file.size, err);
}

enum atl_code site_file_commit(struct atl_oneshot *call, const struct site_file *file,
                               const struct atl_change *change, struct atl_txn *txn, struct atl_error *err)
{
    const struct atl_writes writes = atl_objects_list_writes(&file->objects, change);
    for (const struct atl_write *write = writes.items; write < writes.items + writes.count; write++) {
        struct atl_file old = file->file;
        if (strcmp(write->path, old.path) != 0)
            ATL_TRY(atl_oneshot_read(call, write->path, &old, err));
        old.path = write->path;
        atl_oneshot_put(txn, &old,
                        write->bytes != NULL ? atl_arena_strndup(call->arena, write->bytes, write->size)
                                             : NULL);
    }
    return atl_oneshot_commit(call, txn, err);
}
