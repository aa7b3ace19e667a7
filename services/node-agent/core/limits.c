/* Reads and judges the use of the kernel's limits. */
#include "core/limits.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

static int64_t read_count(const char *text, int base)
{
    char *end = NULL;
    const int64_t value = strtoll(text, &end, base);
    return end != text && value >= 0 ? value : -1;
}

/* Returns the start of a word of the line, counted from 0, or the end of the line. */
static const char *find_word(const char *line, size_t number)
{
    line += strspn(line, " ");
    for (size_t i = 0; i < number; i++) {
        line += strcspn(line, " \n");
        line += strspn(line, " ");
    }
    return line;
}

int64_t node_use_of_number(const char *text)
{
    return read_count(text, 10);
}

/* Each processor has a line, and each line begins with the size of the whole table. */
int64_t node_use_of_neighbours(const char *text)
{
    return atl_text_begins(text, "entries") ? read_count(atl_text_next_line(text), 16) : -1;
}

int64_t node_use_of_tasks(const char *text)
{
    const char *slash = strchr(text, '/');
    return slash != NULL ? read_count(slash + 1, 10) : -1;
}

/* A line is "UID: REFERENCES KEYS/READY KEYS/LIMIT BYTES/LIMIT". */
static int64_t find_highest_quota_use(const char *text, size_t word)
{
    int64_t highest = 0;
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        const char *quota = find_word(line, word);
        const int64_t used = *quota != '\n' ? read_count(quota, 10) : -1;
        if (used < 0)
            return -1;
        if (read_count(line, 10) != 0 && used > highest)
            highest = used;
    }
    return highest;
}

int64_t node_use_of_keys(const char *text)
{
    return find_highest_quota_use(text, 3);
}

int64_t node_use_of_key_bytes(const char *text)
{
    return find_highest_quota_use(text, 4);
}

void node_judge_limit(struct node_findings *findings, const char *name, int64_t used, int64_t limit)
{
    const double percent = limit > 0 ? 100 * (double)used / (double)limit : 0;
    if (percent < (double)node_limit_near.warn_at)
        return;
    const struct node_finding finding = {.check = &node_limit_near,
                                         .subject = name,
                                         .words = {name, atl_arena_format(findings->arena, "%" PRId64, used),
                                                   atl_arena_format(findings->arena, "%" PRId64, limit)},
                                         .is_error = percent >= (double)node_limit_near.error_at};
    node_add_finding(findings, &finding);
}
