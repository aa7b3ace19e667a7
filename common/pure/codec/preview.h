/*
 * The parameter `preview`, and its answer (decision 0056). No request has such a field. A client of the bus
 * calls another method instead.
 */
#ifndef ATL_PURE_PREVIEW_H
#define ATL_PURE_PREVIEW_H

#include "atoll/preview/v1/preview.pb-c.h"
#include "pure/codec/codec.h"

/* --- requests --- */

/* These describe the parameters, for help and completion. */
extern const struct atl_field atl_preview_field;
extern const struct atl_field atl_preview_digest_field;

bool atl_rpc_is_preview(const struct atl_rpc *rpc);
/* Returns the method that answers the preview of this one, or NULL. */
const struct atl_rpc *atl_preview_of(const struct atl_rpc *rpc);

struct atl_preview_choice {
    const struct atl_rpc *rpc; /* the method itself, or its preview */
    const struct atl_param *params;
    size_t count;
    const char *digest; /* result: call the method only if its preview still has this digest; may be NULL */
};
/*
 * Chooses the method to call, and takes `preview` and `preview-digest` out of a copy of the parameters. For a
 * method without a preview they stay, so the codec refuses them. Errors: ATL_E_INVALID one is repeated, or
 * has an invalid value.
 */
enum atl_code atl_preview_choose(struct atl_preview_choice *choice, struct atl_arena *arena,
                                 struct atl_errors *errors);
/* True if these parameters choose the preview. */
bool atl_preview_is_chosen(const struct atl_rpc *rpc, const struct atl_param *params, size_t count);

/* --- answers --- */

enum atl_preview_part { ATL_PREVIEW_LOST, ATL_PREVIEW_RECOVERABLE, ATL_PREVIEW_CHANGES, ATL_PREVIEW_PARTS };

/* Starts zeroed, but for the arena, which gets all items. */
struct atl_preview {
    struct atl_arena *arena;
    struct {
        Atoll__Preview__V1__Item **items;
        size_t count;
        size_t capacity;
    } parts[ATL_PREVIEW_PARTS];
};

/* The fields of an Item. Zero leaves one out. docs/reference/previews.md lists the codes and the causes. */
struct atl_preview_item {
    const char *code;
    uint32_t vmid;
    const char *name, *volid, *source, *cause, *before, *after;
    uint64_t size_bytes;
    int64_t time, until;
};

/* Copies the item, and writes its text. */
void atl_preview_add(struct atl_preview *preview, enum atl_preview_part part, struct atl_preview_item item);
/* Adds an item that has only a name. */
void atl_preview_add_named(struct atl_preview *preview, enum atl_preview_part part, const char *code,
                           const char *name);
/* Adds a thing that the call removes. It is recoverable if it has a source, and otherwise lost. */
void atl_preview_add_removed(struct atl_preview *preview, struct atl_preview_item item);
Atoll__Preview__V1__Preview *atl_preview_answer(const struct atl_preview *preview);

/* Sets the digest. It leaves out sizes and times of expiry, because they change while a person reads. */
void atl_preview_seal(Atoll__Preview__V1__Preview *preview, struct atl_arena *arena);
/* Errors: ATL_E_CONFLICT the preview has another digest. */
enum atl_code atl_preview_check_digest(const Atoll__Preview__V1__Preview *preview, const char *digest,
                                       struct atl_error *err);

/*
 * Returns the answer for a call that would fail so. Returns NULL if the preview itself must fail: the request
 * is invalid or not permitted, or the result is unknown.
 */
Atoll__Preview__V1__Preview *atl_preview_refusal(const struct atl_error *error, struct atl_arena *arena);

#endif
