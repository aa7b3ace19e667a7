/*
 * Exports: qemu-storage-daemon and FUSE show a network disk as a file, for programs other than QEMU.
 * Each function works on the volume and the snapshot of the request.
 */
#ifndef WORKER_DRIVERS_EXPORT_H
#define WORKER_DRIVERS_EXPORT_H

#include <json-c/json.h>

#include "drivers/driver.h"

struct worker_export {
    struct json_object *node; /* taken; the driver of QEMU and its options, as for --blockdev */
    const char *key;          /* in base64; the options name it as the secret "key"; may be NULL */
    uint64_t size_bytes;      /* an export of another size is out of date */
    bool is_read_only;        /* although the request is not */
    int socket;               /* >0: the options name it as the descriptor 3; borrowed */
};

/* Does nothing if the text is NULL. */
void worker_export_add_option(struct json_object *node, const char *key, const char *text);

/* snapshot may be NULL. */
char *worker_export_path(const struct worker_call *call, const char *volume, const char *snapshot);
/* Creates the folder of those paths. */
void worker_export_make_folder(const struct worker_call *call);

/* Starts the export unless it runs, and sets the reply's path. Replaces a read-only one for a writer. */
enum atl_code worker_export_start(struct worker_call *call, const struct worker_export *export,
                                  struct atl_error *err);
/* Succeeds if there is no export. Errors: ATL_E_CONFLICT it is in use. */
worker_verb_fn worker_export_stop;
/* Tells the export, if there is one, that the disk has grown. */
enum atl_code worker_export_grow(const struct worker_call *call, uint64_t size_bytes, struct atl_error *err);

#endif
