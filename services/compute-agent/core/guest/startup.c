/* The order in which guests start with the node and stop with it. */
#include "core/guest/startup.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"

static bool parse_number(const char *text, size_t length, uint32_t *ret_value)
{
    if (length == 0 || length > 9)
        return false;
    uint32_t value = 0;
    for (size_t i = 0; i < length; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        value = value * 10 + (uint32_t)(text[i] - '0');
    }
    *ret_value = value;
    return true;
}

static void parse_option(struct compute_startup *startup, const char *text, size_t length)
{
    uint32_t value = 0;
    if (parse_number(text, length, &value) ||
        (length > 6 && atl_text_begins(text, "order=") && parse_number(text + 6, length - 6, &value))) {
        startup->has_order = true;
        startup->order = value;
    } else if (length > 3 && atl_text_begins(text, "up=") && parse_number(text + 3, length - 3, &value)) {
        startup->up_s = value;
    } else if (length > 5 && atl_text_begins(text, "down=") && parse_number(text + 5, length - 5, &value)) {
        startup->down_s = value;
    }
}

void compute_startup_parse(const char *text, uint32_t vmid, struct compute_startup *ret_startup)
{
    *ret_startup = (struct compute_startup){.vmid = vmid};
    for (const char *at = text ?: ""; *at != '\0';) {
        size_t length = strcspn(at, ", ");
        parse_option(ret_startup, at, length);
        at += length;
        at += strspn(at, ", ");
    }
}

static int startup_compare(const void *a, const void *b)
{
    const struct compute_startup *first = a;
    const struct compute_startup *second = b;
    if (first->has_order != second->has_order)
        return first->has_order ? -1 : 1;
    if (first->has_order && first->order != second->order)
        return first->order < second->order ? -1 : 1;
    return ATL_COMPARE(first->vmid, second->vmid);
}

void compute_startup_sort(struct compute_startup *list, size_t count)
{
    if (count > 1)
        qsort(list, count, sizeof *list, startup_compare);
}

static bool same_group(const struct compute_startup *a, const struct compute_startup *b)
{
    return a->has_order == b->has_order && (!a->has_order || a->order == b->order);
}

bool compute_startup_together(const struct compute_startup *list, size_t next)
{
    return next == 0 || (same_group(&list[next - 1], &list[next]) && list[next - 1].up_s == 0);
}

size_t compute_shutdown_group(const struct compute_startup *list, size_t remaining)
{
    size_t size = 0;
    while (size < remaining && same_group(&list[remaining - 1], &list[remaining - 1 - size]))
        size++;
    return size;
}

static bool delays_others(const struct compute_startup *startup)
{
    return startup->up_s > 0 || startup->down_s > COMPUTE_DOWN_DEFAULT_S;
}

bool compute_startup_needs_host(bool is_vm, const char *before, const char *after)
{
    struct compute_startup old;
    struct compute_startup new;
    compute_startup_parse(before, 0, &old);
    compute_startup_parse(after, 0, &new);
    if (same_group(&old, &new) && old.up_s == new.up_s && old.down_s == new.down_s)
        return false;
    return is_vm || delays_others(&old) || delays_others(&new);
}

bool compute_startup_needs_storage(const char *text, const char *storage)
{
    const size_t length = strlen(storage);
    for (const char *line = text; line[0] != '\0' && line[0] != '['; line += strspn(line, "\r\n")) {
        const char *end = line + strcspn(line, "\r\n");
        const bool counts = line[0] != '#' && !atl_text_begins(line, "unused");
        for (const char *at = line; counts && at + length + 1 < end; at++)
            if (strchr(" \t:=,", *at) != NULL && memcmp(at + 1, storage, length) == 0 &&
                at[length + 1] == ':')
                return true;
        line = end;
    }
    return false;
}
