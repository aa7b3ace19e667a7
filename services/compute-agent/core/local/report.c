/* The texts of `pct df` and `qm showcmd`. */
#include "core/local/report.h"

#include <string.h>

static void add_size(uint64_t bytes, struct atl_buf *out)
{
    double value = (double)bytes / 1024;
    const char *unit = "KMGTPE";
    for (; value >= 1024; unit++)
        value /= 1024;
    atl_buf_printf(out, " %6.1f%c", value, *unit);
}

void compute_report_space(const struct compute_ct_mount *mounts, const struct compute_space *spaces,
                          size_t count, struct atl_buf *out)
{
    int width = (int)strlen("Volume");
    for (size_t i = 0; i < count; i++)
        if ((int)strlen(mounts[i].volume) > width)
            width = (int)strlen(mounts[i].volume);
    atl_buf_printf(out, "%-6s %-*s %7s %7s %7s %5s Path\n", "MP", width, "Volume", "Size", "Used", "Avail",
                   "Use%");
    for (size_t i = 0; i < count; i++) {
        const struct compute_space *space = &spaces[i];
        atl_buf_printf(out, "%-6s %-*s", mounts[i].slot, width, mounts[i].volume);
        add_size(space->total_bytes, out);
        add_size(space->used_bytes, out);
        add_size(space->available_bytes, out);
        double share = space->total_bytes > 0 ? (double)space->used_bytes / (double)space->total_bytes : 0;
        atl_buf_printf(out, " %5.1f %s\n", 100 * share, mounts[i].target);
    }
}

/* libvirt uses single quotes, and a backslash outside of them. */
static size_t word_length(const char *word)
{
    bool is_quoted = false;
    size_t length = 0;
    for (; word[length] != '\0' && (is_quoted || strchr(" \n", word[length]) == NULL); length++) {
        if (word[length] == '\'')
            is_quoted = !is_quoted;
        else if (word[length] == '\\' && !is_quoted && word[length + 1] != '\0')
            length++;
    }
    return length;
}

void compute_report_command(const char *command, struct atl_buf *out)
{
    bool has_program = false;
    for (const char *word = command; *(word += strspn(word, " \n")) != '\0'; word += word_length(word)) {
        if (!has_program && word[0] != '/')
            continue;
        if (has_program)
            atl_buf_char(out, word[0] == '-' ? '\n' : ' ');
        atl_buf_add(out, word, word_length(word));
        has_program = true;
    }
    atl_buf_char(out, '\n');
}
