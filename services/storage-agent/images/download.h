/*
 * Downloads and the image catalogue. The methods plan a DownloadJob, a task carries it out, and the program
 * atoll-fetch (fetch/) makes all network requests.
 */
#ifndef STORAGE_IMAGES_DOWNLOAD_H
#define STORAGE_IMAGES_DOWNLOAD_H

#include <stdatomic.h>

#include "atoll/image/v1/catalogue.atl.h"
#include "atoll/image/v1/work.pb-c.h"
#include "core/images/catalogue.h"
#include "storage.h"

void storage_serve_downloads(struct storage_agent *agent); /* rpc_url.c */
void storage_serve_catalogue(struct storage_agent *agent); /* rpc_catalogue.c */
void storage_serve_sources(struct storage_agent *agent);   /* rpc_sources.c */
void storage_rpc_resolve(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Image__V1__ResolveRequest *in); /* rpc_resolve.c */

/* --- atoll-fetch (fetcher.c) --- */

struct storage_fetcher {
    const Atoll__Image__V1__Fetch *job;
    int output;            /* the file that it writes, or 0 */
    atl_ns timeout;        /* 0: none */
    struct atl_task *task; /* gets the log and the progress, and can stop it; may be NULL */
    char *
        *refused_address; /* may be NULL; after a failure, the address that the policy has refused, or NULL */
};

/* Blocks. ret_result, which may be NULL, lives in the arena. Errors: those of the job, and of storage_run().
 */
enum atl_code storage_fetcher_run(const struct storage_fetcher *fetcher, struct atl_arena *arena,
                                  Atoll__Image__V1__FetchEvent **ret_result, struct atl_error *err);

/* --- for the methods (plan.c) --- */

/* Returns the options of datacenter.cfg, in the arena. */
Atoll__Image__V1__Policy *storage_download_policy(const struct storage_agent *agent, struct atl_arena *arena);
/* Errors: ATL_E_INVALID. */
enum atl_code storage_read_sources(const struct storage_agent *agent, struct atl_arena *arena,
                                   struct storage_sources *ret_sources, struct atl_error *err);
/* Plans the pull of a reference to a storage. filename may be NULL. Errors: ATL_E_INVALID for `field`. */
enum atl_code storage_plan_pull(const Atoll__Image__V1__OciPullRequest *request, const char *field,
                                struct atl_arena *arena, Atoll__Image__V1__DownloadJob **ret_job,
                                struct atl_error *err);
/* Checks the storage, starts the task, answers the request and frees the job. user NULL: the caller. */
void storage_download_start(struct storage_job *job, const Atoll__Image__V1__DownloadJob *download,
                            const char *user);
/* Like storage_job_submit(), in the threads for requests that wait for a server. */
void storage_download_submit(struct storage_job *job, void (*act)(struct storage_job *job));
bool storage_job_has_privilege(struct storage_job *job, const char *path, const char *privilege);

/* --- the catalogue of this node (view.c) --- */

struct storage_view {
    struct storage_catalogue catalogue;
    const char *state_dir;
    Atoll__Image__V1__Policy *policy;
    bool *is_visible; /* for each storage of the job: the caller may use its files */
};

/* Reads what needs the tree. Returns NULL after it has failed the request. The view lives with the job. */
struct storage_view *storage_view_new(struct storage_job *job);
/* These block. The first reads the saved indexes, the second lists the files on the visible storages. */
void storage_view_read_indexes(struct storage_view *view);
void storage_view_read_stock(struct storage_view *view, const struct storage_job *job);
/*
 * Blocks. Downloads the indexes that are missing or old, and finds the image. Servers keep only their last
 * few builds. Errors: the catalogue lacks the template, and an index could not be downloaded.
 */
enum atl_code storage_view_find_current(struct storage_view *view, const char *kind, const char *name,
                                        struct storage_offer *ret_offer, struct atl_error *err);
/* Blocks. Downloads the index of a source and saves it. ret_index lives in the arena. */
enum atl_code storage_index_update(struct storage_fetcher fetcher, const char *state_dir, const char *source,
                                   struct atl_arena *arena, Atoll__Image__V1__Index **ret_index,
                                   struct atl_error *err);

/* --- tasks (task_download.c) --- */

atl_task_fn storage_download_task, storage_update_task;

#endif
