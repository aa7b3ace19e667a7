/* Declarations that the files of this folder share. */
#ifndef CONFIG_CHANGES_INTERNAL_H
#define CONFIG_CHANGES_INTERNAL_H

#include <sys/queue.h>

#include "changes/changes.h"
#include "changes/database.h"
#include "core/changes/compare.h"
#include "core/changes/visibility.h"

/* Reads entries page by page, after all earlier commits were written. It lives in the request's arena. */
struct config_change_scan {
    struct atl_request *request;
    struct config_record_query query;
    /* Returns false to stop. The entry is borrowed during the call. */
    bool (*visit)(const struct config_found_change *found, void *user);
    /* Called once. If the scan fails, the request gets the error instead. */
    void (*end)(void *user);
    void *user;
    STAILQ_ENTRY(config_change_scan) link;
};

struct config_changes {
    struct config_service *config;

    /* recorder.c */
    struct config_record_mark followed; /* current after config_changes_catch_up() */
    struct config_record_mark seen;     /* the last commit; has no fingerprint */
    bool is_following;                  /* false while the tree is only the copy from the disk */
    struct config_gaps gaps;
    struct atl_arena gap_arena;
    struct {
        struct config_commit *items;
        size_t count;
        size_t capacity;
    } commits; /* those without entries yet */
    struct atl_arena commit_arena;
    struct atl_timer *commit_timer;
    bool is_timer_delayed;

    /* writer.c */
    struct config_record *record; /* belongs to the thread while a job runs */
    struct atl_pool *pool;
    struct config_record_job *next_job;
    bool is_busy;
    struct config_record_mark written;
    uint64_t blanked_at; /* the database follows the list of blanked entries of this revision; 0: none */
    uint64_t failures;   /* of writes */
    bool has_failed;     /* the last write; only the first failure is logged */
    STAILQ_HEAD(, config_change_scan) scans;
    size_t scan_count;

    /* fill.c */
    struct config_fill_round *round; /* NULL: none is running */
    struct atl_timer *fill_timer;
    atl_ns fill_pause;
};

/* recorder.c: makes the entries of the commits that wait. */
void config_changes_catch_up(struct config_changes *changes);
/* Replaces the gaps by a copy, without those that are settled or end before `first`. */
void config_changes_set_gaps(struct config_changes *changes, const struct config_gaps *gaps,
                             struct atl_revision first);
/* Adds a gap for entries that could not be written. */
void config_changes_lose(struct config_changes *changes, struct config_record_mark from,
                         struct config_record_mark to);
/* Returns a copy of all gaps. */
struct config_gaps config_changes_gaps(const struct config_changes *changes, struct atl_arena *arena);

/* writer.c */
void config_changes_writer_init(struct config_changes *changes);
void config_changes_writer_done(struct config_changes *changes);
/* Queues entries. Returns false if the queue is full. */
bool config_changes_add(struct config_changes *changes, Atoll__Changes__V1__Stored *const *stored,
                        size_t count);
void config_changes_drop_after(struct config_changes *changes, struct atl_revision revision);
/* Writes the queued entries, with `followed` and the gaps, as soon as the thread is free. */
void config_changes_save(struct config_changes *changes);
void config_changes_scan(struct config_changes *changes, struct config_change_scan *scan);

/* fill.c */
struct atl_list config_changes_other_nodes(const struct config_changes *changes, struct atl_arena *arena);
void config_changes_fill_soon(struct config_changes *changes);
void config_changes_fill_done(struct config_changes *changes);
enum atl_code config_changes_handle_fetch(struct config_changes *changes, struct atl_request *request,
                                          const Atoll__Changes__V1__FetchRequest *in, struct atl_error *err);

/* rpc_changes.c */
void config_changes_serve(struct config_changes *changes);
/* Calls fn when the tree has the commits of all nodes, or at once if the cluster cannot confirm that. */
void config_changes_when_current(struct config_changes *changes, config_shared_confirm_fn *fn, void *user);
/* Gets an entry that the caller may read, with `deleted` set. Otherwise the request is refused. */
typedef void config_change_found_fn(struct config_changes *changes, struct atl_request *request,
                                    const struct config_found_change *found, const void *input);
void config_changes_find(struct config_changes *changes, struct atl_request *request, const char *id,
                         config_change_found_fn *fn, const void *input);

/* rpc_blank.c */
void config_changes_handle_blank(struct config_changes *changes, struct atl_request *request,
                                 const Atoll__Changes__V1__GetRequest *in);

/* rpc_actions.c */
enum atl_code config_changes_handle_undo_actions(struct config_changes *changes, struct atl_request *request,
                                                 const Atoll__Changes__V1__UndoActionsRequest *in,
                                                 struct atl_error *err);
enum atl_code config_changes_handle_plan(struct config_changes *changes, struct atl_request *request,
                                         const Atoll__Changes__V1__PlanRequest *in, struct atl_error *err);
enum atl_code config_changes_handle_sign(struct config_changes *changes, struct atl_request *request,
                                         const Atoll__Task__V1__Nothing *in, struct atl_error *err);

/* rpc_undo.c */
void config_changes_handle_undo(struct config_changes *changes, struct atl_request *request,
                                const Atoll__Changes__V1__UndoRequest *in);

#endif
