/* Makes the files of /etc/pve out of the answers of a running cluster. */
#ifndef IMPORTER_CORE_PVE_REMOTE_H
#define IMPORTER_CORE_PVE_REMOTE_H

#include "atoll/import/v1/pve.pb-c.h"
#include "core/pve/source.h"
#include "pure/base/buf.h"
#include "pure/formats/json_read.h"

/* A reader of the source's API. After the first error, the functions do nothing. */
struct importer_remote {
    /* Returns the data of a GET; the path may have a query. The caller frees the data. */
    enum atl_code (*get)(void *user, const char *path, json_object **ret_data, struct atl_error *err);
    void *user;
    struct importer_source *source;
    enum atl_code code;
    struct atl_error *err;
};

/* Adds the storages, the selected guests with their pools, and the firewall. */
void importer_remote_read(struct importer_remote *remote, const Atoll__Import__V1__ImportRequest *request);
/* Returns the file of a guest, in the arena of the source. kind is "qemu" or "lxc". */
const char *importer_remote_guest(struct importer_remote *remote, const char *node, const char *kind,
                                  const char *vmid);

/* --- for this folder --- */

ATL_PRINTF(2, 3) json_object *importer_remote_get(struct importer_remote *remote, const char *format, ...);
void importer_remote_add(struct importer_remote *remote, const char *path, const struct atl_buf *text);
/* Returns a value as one line of text; "" for NULL. */
const char *importer_remote_text(const struct importer_remote *remote, json_object *value);
/* Appends the members as lines, in the order of their keys, without those in `skipped`. */
void importer_remote_add_lines(const struct importer_remote *remote, json_object *object, const char *skipped,
                               bool is_indented, struct atl_buf *out);
/* Reads a firewall through the API, and adds it as the file `path`. `owner` is /cluster or a guest's path. */
void importer_remote_read_firewall(struct importer_remote *remote, const char *owner, const char *path);

#endif
