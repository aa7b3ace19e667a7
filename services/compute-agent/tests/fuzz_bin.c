/* The input is the file of a guest that returns from the bin, and then the record of an entry. */
#include "atoll/bin/v1/record.msg.h"
#include "core/bin/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t random[COMPUTE_BIN_RANDOM_BYTES];
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    auto empty = pb_bin_record();
    struct atl_list lost = {0};
    empty.vmid = 100;
    (void)compute_bin_entry_of(text, &arena);
    (void)compute_bin_place_volumes(text, &empty, 101, &lost, &arena);
    for (struct compute_bin_address *at = compute_bin_list_addresses(text, &arena); at->setting != NULL; at++)
        (void)compute_bin_replace_address(text, at->value, compute_bin_new_address(at->value, random, &arena),
                                          &arena);

    struct atl_bin_entry entry = {.record = atl_bin_read("bin/100-abcdef", data, size, &arena)};
    if (entry.record != NULL)
        (void)atl_bin_choose(&(struct atl_bin){.items = &entry, .count = 1},
                             (struct atl_bin_place){"one", "n1"});
    return 0;
}
