/*
 * A container's configuration file (nodes/NODE/lxc/ID.conf): current settings, pending changes and snapshots,
 * and the functions that update it. Pure.
 */
#ifndef COMPUTE_CORE_CT_DOC_H
#define COMPUTE_CORE_CT_DOC_H

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/codec.h"
#include "pure/formats/digest.h"

struct compute_ct_doc {
    struct atl_section *sections; /* in file order; [0] is the current configuration */
    size_t count;
    Atoll__Lxc__V1__File *now;
    Atoll__Lxc__V1__File *pending; /* NULL: no pending changes */
    const char *pending_delete;    /* "net0,mp1": deleted at the next start; NULL: none */
    char digest[ATL_DIGEST_SIZE];  /* digest of the text last read or written */
    struct atl_arena *arena;       /* everything lives here; borrowed */
};

/* Parses a file and keeps unknown lines. Errors: ATL_E_INVALID the file exceeds the codec's limits. */
enum atl_code compute_ct_doc_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct compute_ct_doc *ret_doc, struct atl_error *err);

/* Creates a file that contains only this configuration. */
void compute_ct_doc_new(Atoll__Lxc__V1__Config *config, struct atl_arena *arena,
                        struct compute_ct_doc *ret_doc);

void compute_ct_doc_write(struct compute_ct_doc *doc, struct atl_buf *out);

/* Returns the raw lxc.* lines of the current configuration. */
size_t compute_ct_doc_raw(const struct compute_ct_doc *doc, const struct atl_line **ret_lines);

/* The section of that name (a snapshot), or NULL. */
Atoll__Lxc__V1__File *compute_ct_doc_section(const struct compute_ct_doc *doc, const char *name);

/* Returns the name of the container's lock, or NULL if it is unlocked. */
const char *compute_ct_doc_lock(const struct compute_ct_doc *doc);
void compute_ct_doc_set_lock(struct compute_ct_doc *doc, const char *lock); /* NULL: none */

/* Returns a copy of the configuration with the pending changes applied, in the arena. */
Atoll__Lxc__V1__Config *compute_ct_doc_desired(const struct compute_ct_doc *doc);

/*
 * Applies the pending changes, or returns false if there are none. Volumes of deleted mount points become
 * unused volumes.
 */
bool compute_ct_doc_apply_pending(struct compute_ct_doc *doc);

/* Applies one pending change or deletion. */
void compute_ct_doc_apply_one(struct compute_ct_doc *doc, const char *name);

/* Removes the settings whose value is empty. */
void compute_ct_drop_empty(Atoll__Lxc__V1__Config *config, struct atl_arena *arena);

/* Fills the reply of `pending`: each setting with its current value, pending value and delete flag. */
void compute_ct_doc_rows(const struct compute_ct_doc *doc, Atoll__Lxc__V1__GetPendingReply *reply);

/* --- updates --- */

struct compute_ct_update {
    const Atoll__Lxc__V1__Config *set; /* new volumes must already exist; may be NULL */
    const char *remove;                /* "net0,mp1", or NULL */
    const char *revert;                /* or NULL */
    const char *digest;                /* digest that the caller expects, or NULL */
    bool running;
    const uint8_t *random;  /* COMPUTE_CT_RANDOM bytes, for new MAC addresses */
    const char *mac_prefix; /* from datacenter.cfg, or NULL */
};
constexpr int COMPUTE_CT_RANDOM = 6 * 32;

struct compute_ct_change {
    bool limits;              /* the caller must apply new limits to a running container */
    const char *const *freed; /* volume ids to be removed after the change is committed */
    size_t freed_count;
};

/*
 * Applies an update. Settings that cannot change in a running container become pending.
 *
 * Errors: ATL_E_CONFLICT digest mismatch; ATL_E_INVALID unknown name in remove, a setting both set and
 * removed, or a read-only setting; ATL_E_LIMIT no free unusedN slot; ATL_E_STATE locked ("CT is locked
 * (backup)"), or the update would destroy a volume of a protected container. After an error, discard the
 * document: it may be partly changed.
 */
enum atl_code compute_ct_doc_update(struct compute_ct_doc *doc, const struct compute_ct_update *update,
                                    struct compute_ct_change *ret_change, struct atl_error *err);

/* Assigns missing MAC addresses. An interface keeps the address of the same slot in `old` (may be NULL). */
void compute_ct_fill_macs(Atoll__Lxc__V1__Config *config, const Atoll__Lxc__V1__Config *old,
                          const uint8_t *random, const char *prefix, struct atl_arena *arena);

#endif
