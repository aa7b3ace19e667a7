/* Reads, merges and searches ranges; see ranges.h. */
#include "core/firewall/ranges.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "pure/array.h"
#include "pure/number.h"

static size_t bytes_of(enum sdn_family family)
{
    return family == SDN_INET ? 4 : 16;
}

static bool read_address(const char *text, size_t length, enum sdn_family family, sdn_fw_number *ret_number)
{
    char copy[INET6_ADDRSTRLEN] = "";
    uint8_t bytes[16];
    if (length >= sizeof copy)
        return false;
    memcpy(copy, text, length);
    if (inet_pton(family == SDN_INET ? AF_INET : AF_INET6, copy, bytes) != 1)
        return false;
    *ret_number = 0;
    for (size_t i = 0; i < bytes_of(family); i++)
        *ret_number = *ret_number << 8 | bytes[i];
    return true;
}

bool sdn_fw_range_read(const char *text, struct sdn_fw_range *ret_range)
{
    struct sdn_fw_range range = {.family = strchr(text, ':') != NULL ? SDN_INET6 : SDN_INET};
    const size_t length = strcspn(text, "/-");
    const char *rest = text + length;
    const uint64_t bits = 8 * bytes_of(range.family);
    uint64_t prefix = bits;
    if (!read_address(text, length, range.family, &range.first))
        return false;
    if (*rest == '/' && (!atl_uint_from_text(rest + 1, &prefix) || prefix > bits))
        return false;
    const sdn_fw_number hosts =
        bits - prefix == 128 ? ~(sdn_fw_number)0 : ((sdn_fw_number)1 << (bits - prefix)) - 1;
    range.first &= ~hosts;
    range.last = range.first | hosts;
    if (*rest == '-' &&
        (!read_address(rest + 1, strlen(rest + 1), range.family, &range.last) || range.last < range.first))
        return false;
    *ret_range = range;
    return true;
}

void sdn_fw_ranges_add(struct sdn_fw_ranges *ranges, const struct sdn_fw_range *range,
                       struct atl_arena *arena)
{
    ATL_PUSH(arena, ranges, *range);
}

/* An outer range comes before those inside it. Of two equal ranges, the excluded one is the inner. */
static int by_start(const void *a, const void *b)
{
    const struct sdn_fw_range *left = a;
    const struct sdn_fw_range *right = b;
    if (left->first != right->first)
        return left->first < right->first ? -1 : 1;
    if (left->last != right->last)
        return left->last > right->last ? -1 : 1;
    return left->is_excluded - right->is_excluded;
}

struct sweep {
    struct sdn_fw_ranges result;
    sdn_fw_number next; /* the first number that is not decided */
    bool is_complete;   /* `next` has overflowed */
};

static void decide_up_to(struct sweep *sweep, const struct sdn_fw_range *range, sdn_fw_number last)
{
    struct sdn_fw_ranges *result = &sweep->result;
    if (sweep->is_complete || last < sweep->next)
        return;
    if (!range->is_excluded && result->count > 0 && result->items[result->count - 1].last + 1 == sweep->next)
        result->items[result->count - 1].last = last;
    else if (!range->is_excluded)
        result->items[result->count++] =
            (struct sdn_fw_range){.first = sweep->next, .last = last, .family = range->family};
    sweep->next = last + 1;
    sweep->is_complete = sweep->next == 0;
}

void sdn_fw_ranges_settle(struct sdn_fw_ranges *ranges, struct atl_arena *arena)
{
    if (ranges->count == 0 || (ranges->count == 1 && !ranges->items[0].is_excluded))
        return;
    qsort(ranges->items, ranges->count, sizeof *ranges->items, by_start);
    struct sweep sweep = {.result = {.items = atl_arena_array(arena, struct sdn_fw_range, ranges->count),
                                     .capacity = ranges->count}};
    const struct sdn_fw_range **open = atl_arena_array(arena, const struct sdn_fw_range *, ranges->count);
    size_t depth = 0;
    for (size_t i = 0; i < ranges->count; i++) {
        const struct sdn_fw_range *range = &ranges->items[i];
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

bool sdn_fw_ranges_have(const struct sdn_fw_ranges *ranges, sdn_fw_number number)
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

void sdn_fw_address_write(enum sdn_family family, sdn_fw_number address, struct atl_buf *out)
{
    const size_t groups = family == SDN_INET ? 4 : 8;
    for (size_t i = groups; i > 0; i--) {
        if (family == SDN_INET)
            atl_buf_uint(out, (uint8_t)(address >> 8 * (i - 1)));
        else /* nft does not read all the short forms of inet_ntop() */
            atl_buf_printf(out, "%x", (uint16_t)(address >> 16 * (i - 1)));
        if (i > 1)
            atl_buf_char(out, family == SDN_INET ? '.' : ':');
    }
}
