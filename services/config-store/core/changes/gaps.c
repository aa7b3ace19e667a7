/* Adds, narrows and describes the gaps of the record. */
#include "core/changes/gaps.h"

#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "core/changes/kinds.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

constexpr int GAPS_MAX = 32;
constexpr int SCOPES_MAX = 100;

static int compare_ends(const Atoll__Bus__V1__Revision *left, const Atoll__Bus__V1__Revision *right)
{
    return atl_revision_compare(atl_revision_from_message(left), atl_revision_from_message(right));
}

static void add_scope(Atoll__Changes__V1__Gap *gap, const char *scope, struct atl_arena *arena)
{
    if (gap->covers_all || ATL_TEXTS_HAVE(gap->scope, gap->n_scope, scope))
        return;
    pb_changes_gap_add_scope(gap, arena, NULL, atl_arena_strdup(arena, scope));
    if (gap->n_scope <= SCOPES_MAX)
        return;
    gap->n_scope = 0;
    pb_changes_gap_set_covers_all(gap, true);
}

/* Extends a gap over the next one. */
static void join_gaps(struct config_gaps *gaps, size_t at, struct atl_arena *arena)
{
    Atoll__Changes__V1__Gap *gap = gaps->items[at];
    const Atoll__Changes__V1__Gap *next = gaps->items[at + 1];
    if (compare_ends(next->from, gap->from) < 0)
        gap->from = next->from;
    gap->to = next->to;
    gap->until = next->until;
    gap->n_asked = 0;
    pb_changes_gap_set_is_quiet(gap, gap->is_quiet && next->is_quiet);
    pb_changes_gap_set_covers_all(gap, gap->covers_all || next->covers_all);
    for (size_t i = 0; i < next->n_scope; i++)
        add_scope(gap, next->scope[i], arena);
    gaps->count--;
    memmove(gaps->items + at + 1, gaps->items + at + 2, (gaps->count - at - 1) * sizeof *gaps->items);
}

/* They overlap, or they touch and mean the same. */
static bool belong_together(const Atoll__Changes__V1__Gap *gap, const Atoll__Changes__V1__Gap *next)
{
    const int order = compare_ends(gap->to, next->from);
    return order > 0 || (order == 0 && gap->is_quiet == next->is_quiet && gap->from->epoch != 0);
}

void config_gaps_add(struct config_gaps *gaps, struct config_record_mark from, struct config_record_mark to,
                     const struct config_tree *tree, struct atl_arena *arena)
{
    auto gap = pb_changes_gap_new(arena);
    gap->from = atl_revision_new_message(arena, from.revision);
    gap->to = atl_revision_new_message(arena, to.revision);
    gap->since = from.time;
    gap->until = to.time;
    pb_changes_gap_set_is_quiet(gap, from.fingerprint == to.fingerprint);
    pb_changes_gap_set_covers_all(gap, from.revision.epoch != to.revision.epoch);
    for (size_t i = 0; i < tree->count && !gap->covers_all; i++) {
        const struct config_file *file = tree->files[i];
        const char *scope =
            file->number > from.revision.number ? config_changes_scope_of_path(file->path, arena) : NULL;
        if (scope != NULL)
            add_scope(gap, scope, arena);
    }

    ATL_PUSH(arena, gaps, gap);
    while (gaps->count > 1 && belong_together(gaps->items[gaps->count - 2], gaps->items[gaps->count - 1]))
        join_gaps(gaps, gaps->count - 2, arena);
    while (gaps->count > GAPS_MAX)
        join_gaps(gaps, 0, arena);
}

struct config_gaps config_gaps_copy(const struct config_gaps *gaps, struct atl_revision first,
                                    struct atl_revision last, struct atl_arena *arena)
{
    struct config_gaps copy = {0};
    for (size_t i = 0; i < gaps->count; i++) {
        const struct atl_revision end = atl_revision_from_message(gaps->items[i]->to);
        if (atl_revision_reached(end, first) && atl_revision_reached(last, end))
            ATL_PUSH(arena, &copy, atl_repack(&gaps->items[i]->base, &atl_msg_changes_v1_Gap, arena));
    }
    return copy;
}

const Atoll__Changes__V1__Gap *config_gaps_find_open(const struct config_gaps *gaps, const char *node)
{
    for (size_t i = 0; i < gaps->count; i++)
        if (!ATL_TEXTS_HAVE(gaps->items[i]->asked, gaps->items[i]->n_asked, node))
            return gaps->items[i];
    return NULL;
}

/* Returns what both gaps lack, or NULL. */
static Atoll__Changes__V1__Gap *intersect_gaps(const Atoll__Changes__V1__Gap *own,
                                               const Atoll__Changes__V1__Gap *other, struct atl_arena *arena)
{
    Atoll__Changes__V1__Gap *both = atl_arena_copy(arena, own, sizeof *own);
    const int starts = compare_ends(other->from, own->from);
    const int ends = compare_ends(other->to, own->to);
    if (starts > 0 || (starts == 0 && other->since > own->since)) {
        both->from = other->from;
        both->since = other->since;
    }
    if (ends < 0 || (ends == 0 && other->until < own->until)) {
        both->to = other->to;
        both->until = other->until;
    }
    if (compare_ends(both->from, both->to) >= 0)
        return NULL;

    pb_changes_gap_set_is_quiet(both, own->is_quiet || other->is_quiet);
    pb_changes_gap_set_covers_all(both, own->covers_all && other->covers_all);
    both->n_scope = 0;
    const Atoll__Changes__V1__Gap *listed = own->covers_all ? other : own;
    for (size_t i = 0; i < listed->n_scope; i++)
        if (other->covers_all || ATL_TEXTS_HAVE(other->scope, other->n_scope, listed->scope[i]))
            add_scope(both, listed->scope[i], arena);
    return both;
}

struct config_gaps config_gaps_narrow(const struct config_gaps *gaps, const Atoll__Changes__V1__Gap *asked,
                                      const char *node, const struct config_gaps *theirs,
                                      struct atl_arena *arena)
{
    struct config_gaps result = {0};
    for (size_t i = 0; i < gaps->count; i++) {
        Atoll__Changes__V1__Gap *own = atl_arena_copy(arena, gaps->items[i], sizeof *own);
        const bool was_asked =
            compare_ends(own->from, asked->from) >= 0 && compare_ends(own->to, asked->to) <= 0;
        if (was_asked)
            pb_changes_gap_add_asked(own, arena, NULL, node);
        if (!was_asked) {
            ATL_PUSH(arena, &result, own);
            continue;
        }
        for (size_t k = 0; k < theirs->count; k++) {
            Atoll__Changes__V1__Gap *both = intersect_gaps(own, theirs->items[k], arena);
            if (both != NULL)
                ATL_PUSH(arena, &result, both);
        }
    }
    while (result.count > GAPS_MAX)
        join_gaps(&result, 0, arena);
    return result;
}

void config_gaps_settle(struct config_gaps *gaps, const struct atl_list *nodes)
{
    size_t kept = 0;
    for (size_t i = 0; i < gaps->count; i++) {
        Atoll__Changes__V1__Gap *gap = gaps->items[i];
        bool stays = !gap->is_quiet && gap->from->epoch != 0;
        for (size_t k = 0; k < nodes->count; k++)
            stays = stays || !ATL_TEXTS_HAVE(gap->asked, gap->n_asked, nodes->items[k]);
        if (stays)
            gaps->items[kept++] = gap;
    }
    gaps->count = kept;
}

bool config_gap_covers(const Atoll__Changes__V1__Gap *gap, const char *object)
{
    return !gap->is_quiet &&
           (object == NULL || gap->covers_all ||
            ATL_TEXTS_HAVE(gap->scope, gap->n_scope, config_changes_scope_of_object(object)));
}

bool config_gaps_follow(const struct config_gaps *gaps, const char *object, struct atl_revision revision)
{
    for (size_t i = 0; i < gaps->count; i++)
        if (!atl_revision_reached(revision, atl_revision_from_message(gaps->items[i]->to)) &&
            config_gap_covers(gaps->items[i], object))
            return true;
    return false;
}

Atoll__Changes__V1__Entry *config_gap_entry(const Atoll__Changes__V1__Gap *gap, struct atl_arena *arena)
{
    auto entry = pb_changes_entry_new(arena);
    entry->id = config_change_id_to_text(
        (struct config_change_id){atl_revision_from_message(gap->to), CONFIG_CHANGE_GAP}, arena);
    entry->time = gap->until;
    pb_changes_entry_set_since(entry, gap->since);
    pb_changes_entry_set_action(entry, "gap");
    pb_changes_entry_set_summary(entry, "changes before this time are missing in the record");
    return entry;
}
