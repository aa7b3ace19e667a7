/* Reads and extends the record of exemptions; see exemptions.h. */
#include "pure/config/exemptions.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"

static struct atl_list read_exemption_lines(const char *text, bool needs_comment, struct atl_arena *arena)
{
    struct atl_list list = {0};
    char *rest = atl_arena_strdup(arena, text);
    for (char *line; (line = strsep(&rest, "\r\n")) != NULL;) {
        if (needs_comment && strchr(line, '#') == NULL)
            continue;
        line[strcspn(line, "#")] = '\0';
        const char *kind = atl_text_item(&line, "");
        const char *identity = atl_text_item(&line, "");
        if (identity != NULL)
            atl_list_append(&list, atl_arena_format(arena, "%s %s", kind, identity), arena);
    }
    atl_list_sort(&list);
    return list;
}

struct atl_list atl_exemptions_read(const char *text, struct atl_arena *arena)
{
    return read_exemption_lines(text, false, arena);
}

struct atl_list atl_exemptions_read_unconfirmed(const char *text, struct atl_arena *arena)
{
    return read_exemption_lines(text, true, arena);
}

bool atl_exemptions_have(const struct atl_list *exemptions, const char *kind, const char *identity)
{
    char key[64];
    return identity != NULL && snprintf(key, sizeof key, "%s %s", kind, identity) < (int)sizeof key &&
           atl_list_has(exemptions, key);
}

bool atl_is_in_pool(const struct atl_acl *acl, uint32_t vmid)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    for (size_t i = 0; i < acl->pool_count; i++)
        if (atl_list_has(&acl->pools[i].guests, id))
            return true;
    return false;
}

static void add_exemption_line(const struct atl_list *exemptions, const char *kind,
                               const struct atl_exempt_guest *guest, struct atl_buf *lines)
{
    if (guest->identity != NULL && !atl_exemptions_have(exemptions, kind, guest->identity))
        atl_buf_printf(lines, "%s %s # %" PRIu32 "\n", kind, guest->identity, guest->vmid);
}

/* A guest with trunks may bridge two of its VLANs, and then sends the frames of other guests. */
void atl_exemptions_add_needed(const struct atl_list *exemptions, const struct atl_exempt_guest *guest,
                               struct atl_buf *lines)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *rest = atl_arena_strdup(&arena, guest->plain);
    bool has_trunks = false;
    bool has_all_vlans = false;
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (!atl_text_begins(line, "net") || strstr(line, "bridge=") == NULL)
            continue;
        has_trunks |= strstr(line, "trunks=") != NULL;
        has_all_vlans |= strstr(line, "trunks=") == NULL && strstr(line, "tag=") == NULL;
    }
    if (has_trunks)
        add_exemption_line(exemptions, ATL_EXEMPT_MACS, guest, lines);
    if (has_all_vlans && atl_is_in_pool(guest->acl, guest->vmid))
        add_exemption_line(exemptions, ATL_EXEMPT_VLANS, guest, lines);
}

void atl_exemptions_add_zone(const struct atl_list *exemptions, const char *zone, struct atl_buf *lines)
{
    if (!atl_exemptions_have(exemptions, ATL_EXEMPT_SENDERS, zone))
        atl_buf_printf(lines, ATL_EXEMPT_SENDERS " %s # zone\n", zone);
}

const char *atl_exemptions_extend(const char *text, const char *lines, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s%s%s", text, text[0] == '\0' || atl_text_ends(text, "\n") ? "" : "\n",
                            lines);
}
