/* Judges the state of a node and its cluster. */
#include "core/warnings.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/warnings.msg.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/fnv.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int HOUR_S = 3600;
constexpr int DAY_S = 86400;
constexpr int WEEK_S = 7 * DAY_S;
constexpr int TREND_MIN_S = 3 * DAY_S;
constexpr int HOLD_S = 600;
constexpr int NAMES_SHOWN = 10;

char *node_warning_id(const struct node_findings *findings, const char *kind, const char *subject)
{
    char *id = atl_arena_strdup(findings->arena, kind);
    if (findings->node != NULL)
        id = atl_arena_format(findings->arena, "%s/%s", id, findings->node);
    return subject != NULL ? atl_arena_format(findings->arena, "%s/%s", id, subject) : id;
}

/* Returns the value of the placeholder at the start of a text, or NULL if none is there. */
static const char *find_value(const struct node_findings *findings, const struct node_finding *finding,
                              const char *text)
{
    if (atl_text_begins(text, "{node}"))
        return findings->node;
    if (atl_text_begins(text, "{limit}"))
        return atl_arena_format(findings->arena, "%" PRId64, finding->check->warn_at);
    if (text[0] == '{' && text[1] >= '1' && text[1] < '1' + (int)ATL_COUNT(finding->words) && text[2] == '}')
        return finding->words[text[1] - '1'];
    return NULL;
}

static char *fill_text(const struct node_findings *findings, const struct node_finding *finding,
                       const char *text)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (; *text != '\0'; text++) {
        const char *value = find_value(findings, finding, text);
        if (value == NULL) {
            atl_buf_char(&out, *text);
            continue;
        }
        atl_buf_text(&out, value);
        text += strcspn(text, "}");
    }
    return atl_arena_strdup(findings->arena, out.data ?: "");
}

static void set_codes(Atoll__Cluster__V1__Warning *warning, const struct node_finding *finding,
                      struct atl_arena *arena)
{
    const char *code = finding->check->code;
    warning->code = finding->variant != NULL ? atl_arena_format(arena, "%s-%s", code, finding->variant)
                                             : atl_arena_strdup(arena, code);
    warning->remedy_code =
        atl_arena_format(arena, "%s-%sremedy", code, finding->has_other_cause ? "other-" : "");
    for (size_t i = 0; i < ATL_COUNT(finding->words); i++)
        pb_cluster_warning_add_values(warning, arena, NULL, atl_arena_strdup(arena, finding->words[i] ?: ""));
    pb_cluster_warning_add_values(warning, arena, NULL,
                                  atl_arena_format(arena, "%" PRId64, finding->check->warn_at));
}

void node_add_finding(struct node_findings *findings, const struct node_finding *finding)
{
    const struct node_check *check = finding->check;
    const char *remedy = finding->has_other_cause ? check->other_remedy : check->remedy;
    atl_assert(check->text != NULL && remedy != NULL);

    auto warning = pb_cluster_warning_new(findings->arena);
    warning->id = node_warning_id(findings, check->kind, finding->subject);
    warning->text = fill_text(findings, finding, check->text);
    warning->remedy = fill_text(findings, finding, remedy);
    set_codes(warning, finding, findings->arena);
    pb_cluster_warning_set_kind(warning, check->kind);
    pb_cluster_warning_set_severity(warning, finding->is_error ? "error" : "warning");
    pb_cluster_warning_set_node(warning, findings->node);
    if (check->must_last)
        pb_cluster_warning_set_held(warning, true);
    ATL_PUSH(findings->arena, findings, warning);
}

const char *node_name_some(const struct atl_list *items, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < items->count && i < NAMES_SHOWN; i++)
        atl_buf_printf(&out, "%s%s", i > 0 ? ", " : "", items->items[i]);
    if (items->count > NAMES_SHOWN)
        atl_buf_printf(&out, " (+%zu)", items->count - NAMES_SHOWN);
    return atl_arena_strdup(arena, out.data ?: "");
}

void node_judge_disk(struct node_findings *findings, const char *device, const Atoll__Disk__V1__Smart *smart)
{
    struct atl_arena *arena = findings->arena;
    const char *subject = strrchr(device, '/') != NULL ? strrchr(device, '/') + 1 : device;
    bool has_failed = strcmp(smart->health, "FAILED") == 0;
    const char *signs = has_failed ? "it reports its own failure" : NULL;
    for (size_t i = 0; i < smart->n_warnings; i++)
        signs =
            signs != NULL ? atl_arena_format(arena, "%s; %s", signs, smart->warnings[i]) : smart->warnings[i];

    if (signs != NULL)
        node_add_finding(findings, &(struct node_finding){.check = &node_disk_failing,
                                                          .subject = subject,
                                                          .words = {device, signs},
                                                          .is_error = has_failed});
    else if (strcmp(smart->health, "UNKNOWN") == 0) /* it may be asleep */
        atl_list_add(&findings->unknown, node_warning_id(findings, node_disk_failing.kind, subject), arena);
}

void node_judge_certificate(struct node_findings *findings, int64_t not_before, int64_t not_after,
                            const char *origin)
{
    const struct node_check *check = &node_certificate_expiring;
    int64_t left_s = not_after - findings->now;
    if (left_s >= check->warn_at * DAY_S || left_s >= (not_after - not_before) / 4)
        return;

    const char *days = atl_arena_format(findings->arena, "%" PRId64, left_s / DAY_S + 1);
    const char *when =
        left_s <= 0 ? "has expired" : atl_arena_format(findings->arena, "expires within %s days", days);
    node_add_finding(findings, &(struct node_finding){.check = check,
                                                      .words = {when, days},
                                                      .variant = left_s <= 0 ? "expired" : NULL,
                                                      .is_error = left_s < check->error_at * DAY_S,
                                                      .has_other_cause = strcmp(origin, "acme") == 0});
}

void node_judge_memory(struct node_findings *findings, int64_t used, int64_t total)
{
    double percent = total > 0 ? 100 * (double)used / (double)total : 0;
    if (percent >= (double)node_memory_full.warn_at)
        node_add_finding(
            findings, &(struct node_finding){.check = &node_memory_full,
                                             .words = {atl_arena_format(findings->arena, "%.0f", percent)}});
}

void node_judge_quorum(struct node_findings *findings, const Atoll__Cluster__V1__GetStatusReply *status)
{
    int64_t votes = 0;
    int64_t present = 0;
    for (size_t i = 0; i < status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        bool is_node = strcmp(row->type, "node") == 0;
        votes += is_node || row->witness != NULL;
        present += is_node ? row->online != 0 : row->witness_votes != 0;
    }
    if (votes < 2 || present - 1 > votes / 2)
        return;

    bool is_lost = present <= votes / 2;
    const struct node_finding finding = {.check = &node_quorum_at_risk,
                                         .words = {is_lost ? "has no quorum" : "cannot lose another node",
                                                   atl_arena_format(findings->arena, "%" PRId64, present),
                                                   atl_arena_format(findings->arena, "%" PRId64, votes)},
                                         .variant = is_lost ? "lost" : NULL,
                                         .is_error = is_lost,
                                         .has_other_cause = present < votes};
    node_add_finding(findings, &finding);
}

void node_judge_repositories(struct node_findings *findings,
                             const Atoll__Node__V1__Repositories *repositories)
{
    for (size_t i = 0; i < repositories->n_infos;) {
        const char *path = repositories->infos[i]->path;
        const char *faults = "";
        for (; i < repositories->n_infos && strcmp(repositories->infos[i]->path, path) == 0; i++)
            if (strstr(faults, repositories->infos[i]->message) == NULL)
                faults = atl_arena_format(findings->arena, "%s %s", faults, repositories->infos[i]->message);
        node_add_finding(findings, &(struct node_finding){.check = &node_repository_unsafe,
                                                          .subject = strrchr(path, '/') + 1,
                                                          .words = {path, faults}});
    }
}

static bool read_sample(char **history, int64_t *ret_time, int64_t *ret_used)
{
    const char *time = atl_text_item(history, "\n");
    const char *used = atl_text_item(history, "\n");
    return used != NULL && atl_int_from_text(time, ret_time) && atl_int_from_text(used, ret_used) &&
           *ret_time >= 0;
}

char *node_add_sample(const char *history, int64_t now, int64_t used, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    char *rest = atl_arena_strdup(arena, history);
    int64_t newest = 0;
    for (int64_t time = 0, bytes = 0; read_sample(&rest, &time, &bytes);) {
        if (time > now || now - time > WEEK_S)
            continue;
        atl_buf_printf(&out, "%" PRId64 " %" PRId64 "\n", time, bytes);
        newest = time;
    }

    if (out.length == 0 || now - newest >= HOUR_S)
        atl_buf_printf(&out, "%" PRId64 " %" PRId64 "\n", now, used);
    return atl_arena_strdup(arena, out.data);
}

/* Fits a straight line to the samples since a time. Returns bytes per second, or 0 if they span less than
 * span_s. */
static double find_growth(const char *history, int64_t since, int64_t span_s, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, history);
    struct {
        double n, x, y, xx, xy;
    } sum = {0};
    int64_t first = INT64_MAX;
    int64_t last = 0;
    for (int64_t time = 0, bytes = 0; read_sample(&rest, &time, &bytes);) {
        if (time < since)
            continue;
        double x = (double)time - (double)since;
        first = time < first ? time : first;
        last = time > last ? time : last;
        sum.n += 1;
        sum.x += x;
        sum.y += (double)bytes;
        sum.xx += x * x;
        sum.xy += x * (double)bytes;
    }
    double spread = sum.n * sum.xx - sum.x * sum.x;
    return last - first >= span_s && spread > 0 ? (sum.n * sum.xy - sum.x * sum.y) / spread : 0;
}

void node_judge_space(struct node_findings *findings, const struct node_space *space)
{
    struct atl_arena *arena = findings->arena;
    double total = (double)space->used + (double)space->free;
    if (total <= 0)
        return;

    double percent = 100 * (double)space->used / total;
    double daily_growth = DAY_S * find_growth(space->history, findings->now - WEEK_S, TREND_MIN_S, arena);
    struct node_finding finding = {.subject = space->subject,
                                   .words = {space->label, NULL, space->subject},
                                   .variant = space->variant,
                                   .is_error = percent >= (double)node_storage_full.error_at};
    if (!finding.is_error && space->free >= 0 &&
        daily_growth * (double)node_storage_filling.warn_at > (double)space->free) {
        finding.check = &node_storage_filling;
        finding.words[1] = atl_arena_format(arena, "%d", (int)((double)space->free / daily_growth) + 1);
    } else if (percent >= (double)node_storage_full.warn_at) {
        finding.check = &node_storage_full;
        finding.words[1] = atl_arena_format(arena, "%.0f", percent);
    }
    if (finding.check != NULL)
        node_add_finding(findings, &finding);
}

void node_add_storage_risk(struct node_findings *findings, const char *storage, const char *text)
{
    uint32_t hash = ATL_FNV32_INIT;
    for (const char *at = text; *at != '\0'; at++)
        if (*at < '0' || *at > '9')
            hash = atl_fnv32(hash, at, 1);

    const char *subject = atl_arena_format(findings->arena, "%s/%08" PRIx32, storage, hash);
    node_add_finding(
        findings,
        &(struct node_finding){.check = &node_storage_risky, .subject = subject, .words = {storage, text}});
}

static int64_t distance(int64_t difference)
{
    return difference < 0 ? -difference : difference;
}

void node_judge_clocks(struct node_findings *findings, const struct node_clock *clocks, size_t count)
{
    size_t best = 0;
    size_t best_support = 0;
    for (size_t i = 0; i < count; i++) {
        size_t support = 0;
        for (size_t k = 0; k < count; k++)
            support += distance(clocks[i].offset_ms - clocks[k].offset_ms) <= node_clock_drifting.warn_at;
        if (support > best_support) {
            best = i;
            best_support = support;
        }
    }

    for (size_t i = 0; i < count; i++) {
        int64_t drift_ms = clocks[i].offset_ms - clocks[best].offset_ms;
        if (distance(drift_ms) <= node_clock_drifting.warn_at)
            continue;
        const struct node_finding finding = {
            .check = &node_clock_drifting,
            .subject = atl_arena_format(findings->arena, "%s/drift", clocks[i].node),
            .words = {clocks[i].node,
                      atl_arena_format(findings->arena, "%.1f", (double)distance(drift_ms) / 1000),
                      drift_ms > 0 ? "ahead of" : "behind", clocks[best].node},
            .variant = drift_ms > 0 ? NULL : "behind"};
        node_add_finding(findings, &finding);
    }
}

static Atoll__Cluster__V1__Warning *find_warning(Atoll__Cluster__V1__Warning *const *items, size_t count,
                                                 const char *id)
{
    for (size_t i = 0; i < count; i++)
        if (items[i]->id != NULL && strcmp(items[i]->id, id) == 0)
            return items[i];
    return NULL;
}

/*
 * Carries the age of a warning over from the last round, and decides whether to announce it. A finding with
 * `must_last` arrives as held, and stays held for HOLD_S.
 */
static void continue_warning(Atoll__Cluster__V1__Warning *found, const Atoll__Cluster__V1__Warning *old,
                             int64_t now)
{
    bool goes_on = old != NULL && !old->ended && old->severity != NULL;
    pb_cluster_warning_set_since(found, goes_on ? old->since : now);
    pb_cluster_warning_set_held(found, found->held && (!goes_on || old->held) && found->since > now - HOLD_S);
    bool is_news = !goes_on || old->held || old->unannounced ||
                   (strcmp(found->severity, "error") == 0 && strcmp(old->severity, "error") != 0);
    pb_cluster_warning_set_unannounced(found, is_news && !found->held);
}

static bool is_unchecked(const struct node_findings *findings, const Atoll__Cluster__V1__Warning *old)
{
    const char *slash = strrchr(old->id, '/');
    return atl_list_has(&findings->unknown, old->id) || atl_list_has(&findings->unknown, old->kind) ||
           (slash != NULL && strcmp(old->kind, "storage") == 0 &&
            atl_list_has(&findings->unknown,
                         atl_arena_strndup(findings->arena, old->id, (size_t)(slash - old->id))));
}

Atoll__Cluster__V1__WarningList *node_merge_warnings(const Atoll__Cluster__V1__WarningList *stored,
                                                     const struct node_findings *findings)
{
    auto merged = pb_cluster_warning_list_new(findings->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < findings->count; i++) {
        continue_warning(findings->items[i],
                         find_warning(stored->entry, stored->n_entry, findings->items[i]->id), findings->now);
        pb_cluster_warning_list_add_entry(merged, findings->arena, &capacity, findings->items[i]);
    }

    for (size_t i = 0; i < stored->n_entry; i++) {
        Atoll__Cluster__V1__Warning *old = stored->entry[i];
        if (old->id == NULL || old->kind == NULL ||
            find_warning(findings->items, findings->count, old->id) != NULL)
            continue;
        bool is_unknown = is_unchecked(findings, old);
        if ((old->held && !is_unknown) || (old->ended && !old->unannounced))
            continue;
        if (!is_unknown) {
            pb_cluster_warning_set_ended(old, true);
            pb_cluster_warning_set_unannounced(old, true);
        }
        pb_cluster_warning_list_add_entry(merged, findings->arena, &capacity, old);
    }
    return merged;
}
