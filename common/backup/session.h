/*
 * Backup and reader sessions with a backup server, on the level of stored bytes. Sync uses them directly;
 * other programs use writer.h and reader.h.
 *
 * All functions block. Many threads may call one session at once, and their requests run in parallel. A
 * session has one thread of its own. Errors: as in client.h; CANCELLED after atl_pbs_session_cancel().
 */
#ifndef ATL_BACKUP_SESSION_H
#define ATL_BACKUP_SESSION_H

#include "backup/client.h"
#include "backup/format/index.h"

enum atl_pbs_session_kind { ATL_PBS_SESSION_BACKUP, ATL_PBS_SESSION_READER };

struct atl_pbs_session;
enum atl_code atl_pbs_session_open(struct atl_pbs_client *client, enum atl_pbs_session_kind kind,
                                   const struct atl_pbs_snapshot *snapshot,
                                   struct atl_pbs_session **ret_session, struct atl_error *err);
/* Fails all running and later requests. */
void atl_pbs_session_cancel(struct atl_pbs_session *session);
/* The server discards a backup that was not finished. Accepts NULL. No request may be running. */
void atl_pbs_session_close(struct atl_pbs_session *session);

struct atl_pbs_request {
    const char *method;
    const char *path;  /* such as "/chunk" */
    const char *query; /* may be NULL */
    const void *body;
    size_t body_size;
    bool json;              /* the body is JSON */
    size_t reply_max_bytes; /* 0: 1 MiB */
};
/* Any request. Replaces the content of `reply`, which may be NULL. */
enum atl_code atl_pbs_session_request(struct atl_pbs_session *session, const struct atl_pbs_request *request,
                                      struct atl_buf *reply, struct atl_error *err);

/* Reader sessions. Both replace the content of `bytes` and check nothing. Download an index before its
 * chunks. */
enum atl_code atl_pbs_session_get_file(struct atl_pbs_session *session, const char *name,
                                       struct atl_buf *bytes, struct atl_error *err);
enum atl_code atl_pbs_session_get_chunk(struct atl_pbs_session *session, const struct atl_pbs_digest *digest,
                                        struct atl_buf *bytes, struct atl_error *err);

/*
 * Only Atoll's server has this call, POST /locate. The body is a list of digests, and the answer has a number
 * for each: 64 bits, little-endian, in the order of the server's disk.
 */
constexpr int ATL_PBS_LOCATE_MAX = 4096;
[[nodiscard]] bool atl_pbs_session_locate(struct atl_pbs_session *session,
                                          const struct atl_pbs_digest *digests, size_t count,
                                          uint64_t *ret_places);

/* Backup sessions. Gets a file of the group's last snapshot; the chunks of an index are then known. Errors:
 * ABSENT. */
enum atl_code atl_pbs_session_get_previous(struct atl_pbs_session *session, const char *name,
                                           struct atl_buf *bytes, struct atl_error *err);
enum atl_code atl_pbs_session_put_blob(struct atl_pbs_session *session, const char *name,
                                       const struct atl_buf *blob, struct atl_error *err);

/* An index that is open for writing. */
struct atl_pbs_upload {
    struct atl_pbs_session *session;
    bool fixed;
    int64_t wid;
};
/* The ending of `name` gives the kind. `size` and `reuse_csum` (may be NULL) are for fixed indexes. */
enum atl_code atl_pbs_upload_open(struct atl_pbs_session *session, const char *name, uint64_t size,
                                  const struct atl_pbs_digest *reuse_csum, struct atl_pbs_upload *ret_upload,
                                  struct atl_error *err);
/* `size` is that of the plain data. */
enum atl_code atl_pbs_upload_chunk(const struct atl_pbs_upload *upload, const struct atl_pbs_digest *digest,
                                   size_t size, const struct atl_buf *blob, struct atl_error *err);
/*
 * Sends the entries of the complete `index` and closes it. All its chunks must be uploaded or known. After
 * `reuse_csum`, `changed` has one flag for each chunk, and only these entries are sent; otherwise it is NULL.
 */
enum atl_code atl_pbs_upload_close(const struct atl_pbs_upload *upload, const struct atl_pbs_index *index,
                                   const bool *changed, struct atl_error *err);
/* Commits the snapshot. Put the manifest first. */
enum atl_code atl_pbs_session_finish(struct atl_pbs_session *session, struct atl_error *err);

#endif
