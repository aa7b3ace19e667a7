/* The marked sections that Atoll owns in a container's files. It takes over those of Proxmox VE. */
#include "core/ct/setup.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

static const struct marks {
    const char *begin;
    const char *end;
} owners[] = {
    {"# --- BEGIN ATOLL ---", "# --- END ATOLL ---"},
    {"# --- BEGIN PVE ---", "# --- END PVE ---"},
};

static bool is_mark(const char *line, const char *mark)
{
    return atl_text_begins(line + strspn(line, " \t"), mark);
}

/* A section without an end stays, because the user's lines may follow. */
static void copy_unmarked(const char *text, const struct marks *marks, struct atl_buf *out)
{
    const char *begin = NULL;
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        if (is_mark(line, marks->begin)) {
            begin = line;
        } else if (begin != NULL && is_mark(line, marks->end)) {
            atl_buf_add(out, text, (size_t)(begin - text));
            text = atl_text_next_line(line);
            begin = NULL;
        }
    }
    atl_buf_text(out, text);
}

const char *compute_ct_setup_without_sections(const char *old, struct atl_arena *arena)
{
    for (size_t i = 0; old != NULL && i < ATL_COUNT(owners); i++) {
        ATL_BUF_AT_EXIT struct atl_buf rest = {0};
        copy_unmarked(old, &owners[i], &rest);
        if (rest.length < strlen(old))
            old = atl_arena_strdup(arena, rest.data ?: "");
    }
    return old;
}

const char *compute_ct_setup_with_section(const char *lines, const char *rest, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s\n%s%s\n%s", owners[0].begin, lines, owners[0].end, rest ?: "");
}
