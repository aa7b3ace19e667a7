/* The digest of a preview; see preview.h. It is apart, because only services that have users link the hash.
 */
#include <string.h>

#include "pure/codec/preview.h"
#include "pure/formats/digest.h"

static void add_items_to_digest(struct atl_buf *text, Atoll__Preview__V1__Item *const *items, size_t count)
{
    atl_buf_printf(text, "%zu\n", count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Preview__V1__Item *item = items[i];
        const char *const words[] = {item->code,   item->identity, item->name,   item->volid,
                                     item->source, item->cause,    item->before, item->after};
        atl_buf_printf(text, "%" PRIu32 " %" PRId64, item->vmid, item->time);
        for (size_t k = 0; k < ATL_COUNT(words); k++)
            atl_buf_printf(text, " %zu:%s", strlen(words[k] ?: ""), words[k] ?: "");
    }
}

void atl_preview_seal(Atoll__Preview__V1__Preview *preview, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {};
    add_items_to_digest(&text, preview->refusals, preview->n_refusals);
    add_items_to_digest(&text, preview->lost, preview->n_lost);
    add_items_to_digest(&text, preview->recoverable, preview->n_recoverable);
    add_items_to_digest(&text, preview->changes, preview->n_changes);
    preview->digest = atl_arena_alloc(arena, ATL_DIGEST_SIZE);
    atl_digest(text.data, text.length, preview->digest);
}
