/* A unified diff from the longest common subsequence of lines; see diff.h. */
#include "core/host/diff.h"

#include <string.h>

#include "core/option.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/formats/lines.h"

/* The table takes a few milliseconds at most. A larger change is shown as one replaced block. */
constexpr int CONTEXT = 3;
constexpr int TABLE_CELLS_MAX = 1 << 20;

struct side {
    const char **lines;
    size_t count;
};

struct row {
    char sign;
    const char *text;
};

struct script {
    struct row *rows;
    size_t count;
};

static struct side split_lines(const char *text, struct atl_arena *arena)
{
    struct side side = {0};
    size_t capacity = 0;
    for (char *rest = atl_arena_strdup(arena, text); *rest != '\0';) {
        ATL_APPEND(arena, side.lines, side.count, &capacity, rest);
        rest += strcspn(rest, "\n");
        if (*rest == '\n')
            *rest++ = '\0';
    }
    return side;
}

/* Cell (i, k) has the length of the longest common subsequence of the lines from i and from k. */
static uint16_t *build_table(struct side a, struct side b, struct atl_arena *arena)
{
    const size_t width = b.count + 1;
    if ((a.count + 1) * width > TABLE_CELLS_MAX)
        return NULL;
    uint16_t *table = atl_arena_array(arena, uint16_t, (a.count + 1) * width);
    for (size_t i = a.count; i-- > 0;) {
        for (size_t k = b.count; k-- > 0;) {
            uint16_t *cell = &table[i * width + k];
            const uint16_t longer = cell[width] > cell[1] ? cell[width] : cell[1];
            *cell = strcmp(a.lines[i], b.lines[k]) == 0 ? (uint16_t)(cell[width + 1] + 1) : longer;
        }
    }
    return table;
}

static void compare_middle(struct side a, struct side b, struct atl_arena *arena, struct script *script)
{
    const uint16_t *table = build_table(a, b, arena);
    const size_t width = b.count + 1;
    for (size_t i = 0, k = 0; i < a.count || k < b.count;) {
        const bool has_both = i < a.count && k < b.count;
        struct row *row = &script->rows[script->count++];
        if (has_both && table != NULL && strcmp(a.lines[i], b.lines[k]) == 0) {
            *row = (struct row){' ', a.lines[i++]};
            k++;
        } else if (k == b.count ||
                   (has_both && (table == NULL || table[(i + 1) * width + k] >= table[i * width + k + 1]))) {
            *row = (struct row){'-', a.lines[i++]};
        } else {
            *row = (struct row){'+', b.lines[k++]};
        }
    }
}

static struct script compare(struct side a, struct side b, struct atl_arena *arena)
{
    struct script script = {.rows = atl_arena_array(arena, struct row, a.count + b.count + 1)};
    for (; a.count > 0 && b.count > 0 && strcmp(a.lines[0], b.lines[0]) == 0; a.count--, b.count--, b.lines++)
        script.rows[script.count++] = (struct row){' ', *a.lines++};
    size_t tail = 0;
    for (; a.count > 0 && b.count > 0 && strcmp(a.lines[a.count - 1], b.lines[b.count - 1]) == 0; tail++) {
        a.count--;
        b.count--;
    }
    compare_middle(a, b, arena, &script);
    for (size_t i = 0; i < tail; i++)
        script.rows[script.count++] = (struct row){' ', a.lines[a.count + i]};
    return script;
}

static void write_row(const struct row *row, struct atl_arena *arena, struct atl_buf *out)
{
    char *key = NULL;
    char *value = NULL;
    (void)atl_text_pair(atl_arena_strdup(arena, row->text + strspn(row->text, " \t#")), &key, &value);
    if (sdn_option_is_secret(atl_text_lower(key)))
        atl_buf_printf(out, "%c\t%s (hidden)\n", row->sign, key);
    else
        atl_buf_printf(out, "%c%s\n", row->sign, row->text);
}

/* Returns the end of the hunk that has its first change in this row. */
static size_t find_hunk_end(const struct script *script, size_t first)
{
    size_t last = first;
    for (size_t i = first; i < script->count && i - last <= 2 * CONTEXT + 1; i++) {
        if (script->rows[i].sign != ' ')
            last = i;
    }
    return last + 1 + CONTEXT < script->count ? last + 1 + CONTEXT : script->count;
}

static size_t count_rows(const struct script *script, size_t from, size_t to, char other_sign)
{
    size_t count = 0;
    for (size_t i = from; i < to; i++)
        count += script->rows[i].sign != other_sign;
    return count;
}

const char *sdn_host_diff(const char *path, const char *before, const char *after, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct script script = compare(split_lines(before, arena), split_lines(after, arena), arena);
    for (size_t i = 0; i < script.count;) {
        if (script.rows[i].sign == ' ') {
            i++;
            continue;
        }
        const size_t start = i > CONTEXT ? i - CONTEXT : 0;
        const size_t end = find_hunk_end(&script, i);
        const size_t old_count = count_rows(&script, start, end, '+');
        const size_t new_count = count_rows(&script, start, end, '-');
        atl_buf_printf(&out, "@@ -%zu,%zu +%zu,%zu @@\n",
                       count_rows(&script, 0, start, '+') + (old_count > 0), old_count,
                       count_rows(&script, 0, start, '-') + (new_count > 0), new_count);
        for (i = start; i < end; i++)
            write_row(&script.rows[i], arena, &out);
    }
    return out.length > 0 ? atl_arena_format(arena, "--- %s\n+++ %s.new\n%s", path, path, out.data) : NULL;
}
