/* Shared declarations of atoll-import. All functions block. */
#ifndef IMPORTER_MACHINES_READER_H
#define IMPORTER_MACHINES_READER_H

#include <stdatomic.h>

#include "atoll/storage/v1/import.pb-c.h"
#include "core/machines/descriptor.h"
#include "core/machines/soap.h"
#include "http/client.h"
#include "io/loop.h"
#include "pure/base/buf.h"

/* The state of the program. Only one thread uses it at a time, so the server gets one request at a time. */
struct importer_reader {
    const Atoll__Storage__V1__ReaderJob *job;
    Atoll__Storage__V1__ReaderResult result;
    struct atl_arena arena;
    struct atl_http_client *client; /* NULL until the first request */
    const char *root_folder, *session_manager, *view_manager, *collector;
    atl_ns logged_in_at;   /* 0: there is no session */
    bool is_patient;       /* it also retries after a broken connection, and for longer */
    bool has_told_of_wait; /* the log has a line about it */
    atomic_bool is_ending; /* cancels requests and pauses */
};

/* Writes the result and ends the process. */
[[noreturn]] void importer_reader_exit(struct importer_reader *reader, const struct atl_error *error);

/* --- requests (http.c) --- */

struct importer_reader_request {
    const char *path;
    const char *soap; /* the body of a POST; NULL: GET of a range */
    uint64_t offset;
    size_t size; /* of the range, or the limit for the answer */
    struct atl_buf *answer;
    /* The results. */
    long status;
    uint64_t file_bytes; /* from a Content-Range that begins at the offset; otherwise 0 */
};

/*
 * Sends a request, and repeats it while the server is busy. Any other status is a success. Errors: ATL_E_IO.
 */
enum atl_code importer_reader_send(struct importer_reader *reader, struct importer_reader_request *request,
                                   struct atl_error *err);

/* --- the session (session.c). These log in when they have to. Errors: ATL_E_DENIED for a login; ATL_E_IO.
 * --- */

enum atl_code importer_reader_login(struct importer_reader *reader, struct atl_error *err);
void importer_reader_logout(struct importer_reader *reader);

struct importer_reader_query {
    const char *datacenter; /* the id of the object to search in; NULL: everywhere */
    const char *type;
    const char *const *paths;
};
/* Adds the objects of a type with their properties. */
enum atl_code importer_reader_retrieve(struct importer_reader *reader,
                                       const struct importer_reader_query *query,
                                       struct importer_soap_objects *objects, struct atl_error *err);
/*
 * Reads a range of a file; it fills in the request's path. On success, the status is 200 or 206.
 * Errors: also ATL_E_ABSENT, ATL_E_STATE.
 */
enum atl_code importer_reader_get(struct importer_reader *reader, const Atoll__Storage__V1__EsxiFile *file,
                                  struct importer_reader_request *request, struct atl_error *err);

/* --- disks (disk.c) --- */

struct importer_reader_disk {
    const Atoll__Storage__V1__EsxiFile *file;
    const Atoll__Storage__V1__EsxiFile *flat;
    struct importer_descriptor descriptor;
};

/* Reads the descriptor, which a running machine does not lock. */
enum atl_code importer_reader_open_disk(struct importer_reader *reader,
                                        const Atoll__Storage__V1__EsxiFile *file,
                                        struct importer_reader_disk *ret_disk, struct atl_error *err);
/* Replaces the content of `data` with exactly these bytes of the disk. */
enum atl_code importer_reader_read_disk(struct importer_reader *reader,
                                        const struct importer_reader_disk *disk, uint64_t offset, size_t size,
                                        struct atl_buf *data, struct atl_error *err);

/*
 * Fails if a disk of the job belongs to a machine that is not powered off (inventory.c). A host locks only
 * the disks of a running machine, and those of a suspended one lack what is in its memory. Errors:
 * ATL_E_STATE.
 */
enum atl_code importer_reader_check_off(struct importer_reader *reader, struct atl_error *err);

/* --- the verbs; see ReaderJob in import.proto --- */

typedef enum atl_code importer_reader_verb_fn(struct importer_reader *reader, struct atl_error *err);
importer_reader_verb_fn importer_reader_ova, importer_reader_ovf;      /* package.c */
importer_reader_verb_fn importer_reader_status;                        /* session.c */
importer_reader_verb_fn importer_reader_list, importer_reader_machine; /* inventory.c */
importer_reader_verb_fn importer_reader_disks;                         /* disk.c */
importer_reader_verb_fn importer_reader_serve;                         /* serve.c */

#endif
