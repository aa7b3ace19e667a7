/* Judges the facts about a node and its cluster. */
#include "core/warnings.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/warnings.msg.h"
#include "pure/array.h"
#include "pure/buf.h"
#include "pure/fnv.h"
#include "pure/lines.h"
#include "pure/number.h"

enum {
    HOUR_S = 3600,
    DAY_S = 86400,
    WEEK_S = 7 * DAY_S,
    TREND_MIN_S = 3 * DAY_S,
    CERTIFICATE_WARNING_S = 30 * DAY_S,
    CERTIFICATE_ERROR_S = 3 * DAY_S,
    HOLD_S = 600,
    DRIFT_MAX_MS = 500,
    FULL_PERCENT = 95
};

char *node_warning_id(const struct node_findings *findings, const char *kind, const char *subject)
{
    char *id = atl_arena_strdup(findings->arena, kind);
    if (findings->node != NULL)
        id = atl_arena_format(findings->arena, "%s/%s", id, findings->node);
    return subject != NULL ? atl_arena_format(findings->arena, "%s/%s", id, subject) : id;
}

Atoll__Cluster__V1__Warning *node_add_finding(struct node_findings *findings, const char *kind,
                                              const char *subject, const char *text, const char *remedy)
{
    Atoll__Cluster__V1__Warning *warning = pb_cluster_warning_new(findings->arena);
    warning->id = node_warning_id(findings, kind, subject);
    pb_cluster_warning_set_kind(warning, kind);
    pb_cluster_warning_set_severity(warning, "warning");
    pb_cluster_warning_set_node(warning, findings->node);
    pb_cluster_warning_set_text(warning, text);
    pb_cluster_warning_set_remedy(warning, remedy);
    ATL_PUSH(findings->arena, findings, warning);
    return warning;
}

static void set_error_if(Atoll__Cluster__V1__Warning *warning, bool is_error)
{
    if (is_error)
        pb_cluster_warning_set_severity(warning, "error");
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
        set_error_if(node_add_finding(findings, "disk", subject,
                                      atl_arena_format(arena, "Disk %s of node %s may fail: %s.", device,
                                                       findings->node, signs),
                                      "Check that its data has a backup, and replace the disk."),
                     has_failed);
    else if (strcmp(smart->health, "UNKNOWN") == 0) /* it may be asleep */
        atl_list_add(&findings->unknown, node_warning_id(findings, "disk", subject), arena);
}

void node_judge_certificate(struct node_findings *findings, int64_t not_before, int64_t not_after,
                            const char *origin)
{
    struct atl_arena *arena = findings->arena;
    int64_t left_s = not_after - findings->now;
    if (left_s >= CERTIFICATE_WARNING_S || left_s >= (not_after - not_before) / 4)
        return;
    const char *when = left_s <= 0
                           ? "has expired"
                           : atl_arena_format(arena, "expires within %" PRId64 " days", left_s / DAY_S + 1);
    const char *remedy = strcmp(origin, "acme") == 0
                             ? "Its renewal fails. Run 'atoll certificate renew' to see why."
                             : "Upload a new certificate, or run 'atoll certificate issue'.";
    set_error_if(node_add_finding(
                     findings, "certificate", NULL,
                     atl_arena_format(arena, "The certificate of node %s %s.", findings->node, when), remedy),
                 left_s < CERTIFICATE_ERROR_S);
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
    const char *text =
        atl_arena_format(findings->arena, "The cluster %s: %" PRId64 " of %" PRId64 " votes are present.",
                         is_lost ? "has no quorum" : "cannot lose another node", present, votes);
    set_error_if(
        node_add_finding(findings, "quorum", NULL, text,
                         present < votes
                             ? "Bring the missing nodes or the witness back before you restart another node."
                             : "Add a witness or a third node."),
        is_lost);
}

void node_judge_repositories(struct node_findings *findings,
                             const Atoll__Node__V1__Repositories *repositories)
{
    struct atl_arena *arena = findings->arena;
    for (size_t i = 0; i < repositories->n_infos;) {
        const char *path = repositories->infos[i]->path;
        const char *text =
            atl_arena_format(arena, "%s of node %s is not safe for updates.", path, findings->node);
        for (; i < repositories->n_infos && strcmp(repositories->infos[i]->path, path) == 0; i++)
            if (strstr(text, repositories->infos[i]->message) == NULL)
                text = atl_arena_format(arena, "%s %s", text, repositories->infos[i]->message);
        (void)node_add_finding(
            findings, "repository", strrchr(path, '/') + 1, text,
            "Disable or correct these entries before the next update, unless you are upgrading Debian.");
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
    static const char remedy[] = "Prune backups, delete snapshots or move disks away, or add space.";
    struct atl_arena *arena = findings->arena;
    double total = (double)space->used + (double)space->free;
    if (total <= 0)
        return;
    double percent = 100 * (double)space->used / total;
    double growth = find_growth(space->history, findings->now - WEEK_S, TREND_MIN_S, arena);
    if (percent >= FULL_PERCENT)
        set_error_if(node_add_finding(findings, "storage", space->subject,
                                      atl_arena_format(arena, "%s is %.0f%% full.", space->label, percent),
                                      remedy),
                     true);
    else if (growth * WEEK_S > (double)space->free && space->free >= 0)
        (void)node_add_finding(
            findings, "storage", space->subject,
            atl_arena_format(arena, "%s will be full within %d days at its present growth.", space->label,
                             (int)((double)space->free / growth / DAY_S) + 1),
            remedy);
}

void node_add_storage_risk(struct node_findings *findings, const char *storage, const char *text)
{
    uint32_t hash = ATL_FNV32_INIT;
    for (const char *at = text; *at != '\0'; at++)
        if (*at < '0' || *at > '9')
            hash = atl_fnv32(hash, at, 1);
    (void)node_add_finding(
        findings, "storage", atl_arena_format(findings->arena, "%s/%08" PRIx32, storage, hash),
        atl_arena_format(findings->arena, "Storage %s of node %s: %s.", storage, findings->node, text),
        "If it lacks space, add some or move disks away. Otherwise repair its disks or paths.");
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
            support += distance(clocks[i].offset_ms - clocks[k].offset_ms) <= DRIFT_MAX_MS;
        if (support > best_support) {
            best = i;
            best_support = support;
        }
    }
    for (size_t i = 0; i < count; i++) {
        int64_t drift_ms = clocks[i].offset_ms - clocks[best].offset_ms;
        if (distance(drift_ms) <= DRIFT_MAX_MS)
            continue;
        const char *text = atl_arena_format(
            findings->arena, "The clock of node %s is %.1f s %s that of node %s.", clocks[i].node,
            (double)distance(drift_ms) / 1000, drift_ms > 0 ? "ahead of" : "behind", clocks[best].node);
        (void)node_add_finding(findings, "clock",
                               atl_arena_format(findings->arena, "%s/drift", clocks[i].node), text,
                               "Let all nodes use the same time servers, for example with chrony.");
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

/* Clocks and services settle by themselves after a boot, so their warnings must last for a while. */
static void continue_warning(Atoll__Cluster__V1__Warning *found, const Atoll__Cluster__V1__Warning *old,
                             int64_t now)
{
    bool goes_on = old != NULL && !old->ended && old->severity != NULL;
    pb_cluster_warning_set_since(found, goes_on ? old->since : now);
    bool is_slow = strcmp(found->kind, "clock") == 0 || strcmp(found->kind, "service") == 0;
    pb_cluster_warning_set_held(found, is_slow && (!goes_on || old->held) && found->since > now - HOLD_S);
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
    Atoll__Cluster__V1__WarningList *merged = pb_cluster_warning_list_new(findings->arena);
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
