/* Splits and joins `ovs_options`; see ovs_options.h. */
#include "core/host/ovs_options.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

static void append(struct atl_buf *out, const char *prefix, const char *word)
{
    if (word != NULL)
        atl_buf_printf(out, "%s%s%s", out->length > 0 ? " " : "", prefix, word);
}

const char *sdn_ovs_options_find(const struct sdn_iface *iface, struct atl_arena *arena)
{
    if (iface == NULL)
        return NULL;
    const char *options = sdn_iface_get(iface, "ovs-options");
    const char *extra = sdn_iface_get(iface, "ovs-extra");
    const char *prefix = atl_arena_format(arena, "set bridge %s ", iface->name);
    if (options != NULL || extra == NULL || !atl_text_begins(extra, prefix))
        return options;
    return sdn_ovs_options_find_unsafe(extra + strlen(prefix), arena) == NULL ? extra + strlen(prefix) : NULL;
}

struct sdn_ovs_options sdn_ovs_options_read(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf others = {0};
    struct sdn_ovs_options options = {0};
    bool has_lacp = false;
    char *rest = atl_arena_strdup(arena, text ?: "");
    for (const char *word; (word = atl_text_item(&rest, "")) != NULL;) {
        if (atl_text_begins(word, "tag="))
            options.tag = word + 4;
        else if (atl_text_begins(word, "bond_mode="))
            options.bond_mode = word + 10;
        else if (strcmp(word, "lacp=active") == 0)
            has_lacp = true;
        else
            append(&others, "", word);
    }
    if (has_lacp && options.bond_mode != NULL && atl_text_begins(options.bond_mode, "balance-"))
        options.bond_mode = atl_arena_format(arena, "lacp-%s", options.bond_mode);
    else if (has_lacp)
        append(&others, "", "lacp=active");
    options.others = others.length > 0 ? atl_arena_strdup(arena, others.data) : NULL;
    return options;
}

const char *sdn_ovs_options_write(const struct sdn_ovs_options *options, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const bool has_lacp = options->bond_mode != NULL && atl_text_begins(options->bond_mode, "lacp-");
    append(&out, "tag=", options->tag);
    append(&out, has_lacp ? "lacp=active bond_mode=" : "bond_mode=",
           has_lacp ? options->bond_mode + 5 : options->bond_mode);
    append(&out, "", options->others);
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : NULL;
}

const char *sdn_ovs_options_find_unsafe(const char *text, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, text);
    for (const char *word; (word = atl_text_item(&rest, "")) != NULL;) {
        if (strspn(word, LETTERS) == 0 || strchr(word, '=') == NULL ||
            word[strspn(word, LETTERS "0123456789_:.,=+-")] != '\0')
            return word;
    }
    return NULL;
}
