/* Merges and searches lists of ranges. */
#include "core/firewall/ranges.h"

#include <stdlib.h>

#include "pure/base/array.h"

void sdn_fw_ranges_add(struct sdn_fw_ranges *ranges, const struct atl_ip_range *range,
                       struct atl_arena *arena)
{
    ATL_PUSH(arena, ranges, *range);
}

/* An outer range comes before those inside it. Of two equal ranges, the excluded one is the inner. */
static int by_start(const void *a, const void *b)
{
    const struct atl_ip_range *left = a;
    const struct atl_ip_range *right = b;
    if (left->first != right->first)
        return left->first < right->first ? -1 : 1;
    if (left->last != right->last)
        return left->last > right->last ? -1 : 1;
    return left->is_excluded - right->is_excluded;
}

struct sweep {
    struct sdn_fw_ranges result;
    atl_ip_number next; /* the first number that is not decided */
    bool is_complete;   /* `next` has overflowed */
};

static void decide_up_to(struct sweep *sweep, const struct atl_ip_range *range, atl_ip_number last)
{
    struct sdn_fw_ranges *result = &sweep->result;
    if (sweep->is_complete || last < sweep->next)
        return;
    if (!range->is_excluded && result->count > 0 && result->items[result->count - 1].last + 1 == sweep->next)
        result->items[result->count - 1].last = last;
    else if (!range->is_excluded)
        result->items[result->count++] =
            (struct atl_ip_range){.first = sweep->next, .last = last, .family = range->family};
    sweep->next = last + 1;
    sweep->is_complete = sweep->next == 0;
}

void sdn_fw_ranges_settle(struct sdn_fw_ranges *ranges, struct atl_arena *arena)
{
    if (ranges->count == 0 || (ranges->count == 1 && !ranges->items[0].is_excluded))
        return;
    qsort(ranges->items, ranges->count, sizeof *ranges->items, by_start);
    struct sweep sweep = {.result = {.items = atl_arena_array(arena, struct atl_ip_range, ranges->count),
                                     .capacity = ranges->count}};
    const struct atl_ip_range **open = atl_arena_array(arena, const struct atl_ip_range *, ranges->count);
    size_t depth = 0;
    for (size_t i = 0; i < ranges->count; i++) {
        const struct atl_ip_range *range = &ranges->items[i];
        for (; depth > 0 && open[depth - 1]->last < range->first; depth--)
            decide_up_to(&sweep, open[depth - 1], open[depth - 1]->last);
        if (depth > 0 && range->first > 0)
            decide_up_to(&sweep, open[depth - 1], range->first - 1);
        sweep.next = range->first;
        open[depth++] = range;
    }
    for (; depth > 0; depth--)
        decide_up_to(&sweep, open[depth - 1], open[depth - 1]->last);
    *ranges = sweep.result;
}

bool sdn_fw_ranges_have(const struct sdn_fw_ranges *ranges, atl_ip_number number)
{
    size_t low = 0;
    for (size_t high = ranges->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (ranges->items[middle].last < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < ranges->count && ranges->items[low].first <= number;
}

void sdn_fw_address_write(enum atl_ip_family family, atl_ip_number address, struct atl_buf *out)
{
    const size_t groups = family == ATL_IPV4 ? 4 : 8;
    for (size_t i = groups; i > 0; i--) {
        if (family == ATL_IPV4)
            atl_buf_uint(out, (uint8_t)(address >> 8 * (i - 1)));
        else /* nft does not read all the short forms of inet_ntop() */
            atl_buf_printf(out, "%x", (uint16_t)(address >> 16 * (i - 1)));
        if (i > 1)
            atl_buf_char(out, family == ATL_IPV4 ? '.' : ':');
    }
}
