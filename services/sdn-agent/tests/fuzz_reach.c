/* Reads any text as a guest's file, as the kernel's sockets and as a pool's ports. Entries keep their
 * meaning. */
#include <string.h>

#include "reach_case.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const struct sdn_reach_input input = sdn_reach_case((const char *const[]){text, NULL}, &arena);
    struct atl_port_spans listeners = {0};
    atl_listeners_read(text, size % 2 == 0, &arena, &listeners);
    const struct sdn_forwards forwards =
        sdn_forwards_plan(&input, &listeners, &(const struct sdn_forwards){0}, &arena);
    (void)sdn_forwards_to_text(&forwards, &listeners, &arena);
    (void)sdn_bridge_names(&input, "vmbr0", text, &arena);
    for (size_t i = 0; i < forwards.count; i++) {
        const char *entry = atl_published_to_text(&forwards.items[i].published, &arena);
        const struct atl_published_list again = atl_published_read(entry, &arena);
        atl_assert(again.count == 1 && strcmp(atl_published_to_text(again.items, &arena), entry) == 0);
        (void)atl_port_ranges_cover(text, &again.items->span);
    }
    return 0;
}
