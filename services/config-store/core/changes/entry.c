/* Ids, summaries and filters of entries. */
#include "core/changes/entry.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "pure/formats/utf8.h"

constexpr int ID_BYTES_MAX = 64;
constexpr int SUMMARY_BYTES = 160;
constexpr int SHOWN_CHARACTERS = 60;

bool config_change_id_from_text(const char *text, struct config_change_id *ret_id)
{
    char copy[ID_BYTES_MAX];
    char *rest = copy;
    struct atl_revision revision;
    uint64_t index = CONFIG_CHANGE_GAP;
    if (!atl_copy(copy, sizeof copy, text) || !atl_uint_from_text(strsep(&rest, "-"), &revision.epoch) ||
        rest == NULL || !atl_uint_from_text(strsep(&rest, "-"), &revision.number) || rest == NULL)
        return false;
    if (strcmp(rest, "gap") != 0 && (!atl_uint_from_text(rest, &index) || index >= CONFIG_CHANGE_GAP))
        return false;
    *ret_id = (struct config_change_id){revision, (uint32_t)index};
    return true;
}

char *config_change_id_to_text(struct config_change_id id, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu64 "-%" PRIu64 "-%s", id.revision.epoch, id.revision.number,
                            id.index == CONFIG_CHANGE_GAP ? "gap"
                                                          : atl_arena_format(arena, "%" PRIu32, id.index));
}

int config_change_id_compare(struct config_change_id left, struct config_change_id right)
{
    return atl_revision_compare(left.revision, right.revision) ?: ATL_COMPARE(left.index, right.index);
}

const char *config_entry_value(const Atoll__Changes__V1__Entry *entry, const char *key)
{
    const Atoll__Changes__V1__Difference *found =
        ATL_FIND_POINTER(entry->difference, entry->n_difference, key, key);
    return found != NULL ? found->after ?: found->before : NULL;
}

static void add_shortened(struct atl_buf *out, const char *text)
{
    for (size_t count = 0; *text != '\0' && count < SHOWN_CHARACTERS; count++) {
        const size_t step = atl_utf8_step(text, strnlen(text, 4));
        if (step == 0 || (unsigned char)*text < ' ' || *text == 0x7f)
            atl_buf_char(out, ' ');
        else
            atl_buf_add(out, text, step);
        text += step > 0 ? step : 1;
    }
    atl_buf_text(out, *text != '\0' ? "..." : "");
}

static void add_difference(struct atl_buf *out, const Atoll__Changes__V1__Difference *difference)
{
    const bool is_rule = difference->has_old_pos || difference->has_new_pos;
    if (difference->before == NULL || difference->after == NULL)
        atl_buf_char(out, difference->before == NULL ? '+' : '-');
    add_shortened(out, is_rule ? "rule" : difference->key);
    atl_buf_text(out, ": ");
    add_shortened(out, difference->before ?: difference->after ?: "");
    if (difference->before == NULL || difference->after == NULL)
        return;

    if (is_rule && strcmp(difference->before, difference->after) == 0) {
        atl_buf_printf(out, " (position %" PRIu32 " -> %" PRIu32 ")", difference->old_pos,
                       difference->new_pos);
        return;
    }
    atl_buf_text(out, " -> ");
    add_shortened(out, difference->after);
}

char *config_change_summary(const Atoll__Changes__V1__Entry *entry, struct atl_arena *arena)
{
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    size_t count = 0;
    atl_buf_text(&out, "");
    for (; count < entry->n_difference && out.length < SUMMARY_BYTES; count++) {
        atl_buf_text(&out, count > 0 ? ", " : "");
        add_difference(&out, entry->difference[count]);
    }
    if (count < entry->n_difference)
        atl_buf_printf(&out, " and %zu more", entry->n_difference - count);
    return atl_arena_strdup(arena, out.data);
}

static bool is_of_kinds(const char *object, const char *kinds)
{
    const size_t length = strcspn(object, "/");
    for (const char *at = kinds; *(at += strspn(at, ",; ")) != '\0'; at += strcspn(at, ",; "))
        if (strcspn(at, ",; ") == length && strncmp(at, object, length) == 0)
            return true;
    return false;
}

bool config_change_matches(const Atoll__Changes__V1__Entry *entry,
                           const Atoll__Changes__V1__ListRequest *request)
{
    const int64_t start = entry->has_since ? entry->since : entry->time;
    if (entry->time < request->since || (request->has_until && start > request->until))
        return false;
    if (entry->object == NULL) /* a gap may hide any kind, and any user */
        return true;
    if (request->kind != NULL && !is_of_kinds(entry->object, request->kind))
        return false;
    if (request->user == NULL || entry->user == NULL)
        return request->user == NULL;
    /* With its realm, the name is whole: ann@pve must not find joann@pve. */
    return strchr(request->user, '@') != NULL ? atl_upid_owned_by(entry->user, request->user)
                                              : strcasestr(entry->user, request->user) != NULL;
}
