/* Counts the updates of a site's nodes; see updates.h. */
#include "link/updates.h"

#include "io/wait.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

constexpr atl_ns UPDATES_PERIOD = 30 * ATL_MINUTE;
constexpr atl_ns FIRST_RECOUNT = 15 * ATL_SECOND;
constexpr atl_ns COUNT_TIMEOUT = 65 * ATL_SECOND; /* a node gives APT a minute */

static void count_node(struct site_link *link, json_object *row)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_JSON_AT_EXIT json_object *packages = NULL;
    struct atl_error error = {0};
    const char *node = atl_url_escape(atl_json_text(row, "node"), &arena);
    const struct site_target target = {.path = atl_arena_format(&arena, "/nodes/%s/apt/update", node)};
    if (site_answer_data(site_link_send(link, NULL, target, COUNT_TIMEOUT, &arena), &packages, &error) !=
        ATL_OK) {
        (void)json_object_object_add(row, "error", json_object_new_string(error.text));
        return;
    }

    int64_t security = 0;
    for (size_t i = 0; i < atl_json_length(packages); i++)
        security += atl_json_number(atl_json_at(packages, i), "Security") != 0;
    (void)json_object_object_add(row, "updates", json_object_new_int64((int64_t)atl_json_length(packages)));
    if (atl_text_is(link->site->type, "atoll")) /* others do not mark them */
        (void)json_object_object_add(row, "security", json_object_new_int64(security));
}

static void *count_nodes(void *user)
{
    struct site_updates *updates = user;
    for (size_t i = 0; i < atl_json_length(updates->rows) && !atomic_load(&updates->link->is_closed); i++)
        count_node(updates->link, atl_json_at(updates->rows, i));
    atomic_store(&updates->has_ended, true);
    return NULL;
}

static void begin_count(struct site_updates *updates, json_object *resources)
{
    updates->due_at = atl_clock_monotonic() + UPDATES_PERIOD;
    updates->rows = json_object_new_array();
    for (size_t i = 0; i < atl_json_length(resources); i++) {
        json_object *entry = atl_json_at(resources, i);
        if (strcmp(atl_json_text(entry, "type"), "node") != 0)
            continue;
        json_object *row = json_object_new_object();
        (void)json_object_object_add(row, "node", json_object_new_string(atl_json_text(entry, "node")));
        (void)json_object_array_add(updates->rows, row);
    }

    atl_threads_grow(&updates->thread, 1, count_nodes, updates);
    if (updates->thread.count == 0)
        (void)count_nodes(updates);
}

static void notice_apt_tasks(struct site_updates *updates, json_object *tasks)
{
    for (size_t i = 0; i < atl_json_length(tasks); i++) {
        json_object *task = atl_json_at(tasks, i);
        const char *type = atl_json_text(task, "type");
        if ((!atl_text_begins(type, "apt") && !atl_text_ends(type, "upgrade")) ||
            atl_json_number(task, "endtime") <= updates->apt_ended)
            continue;
        updates->apt_ended = atl_json_number(task, "endtime");
        updates->due_at = 0;
    }
}

/* A node that was busy or restarting must not show its error for a whole period. */
static void plan_recount(struct site_updates *updates)
{
    bool has_error = false;
    for (size_t i = 0; i < atl_json_length(updates->rows); i++)
        has_error |= atl_json_get(atl_json_at(updates->rows, i), "error") != NULL;
    updates->recount_pause =
        has_error ? atl_backoff_next(updates->recount_pause, FIRST_RECOUNT, UPDATES_PERIOD) : 0;
    if (has_error && updates->due_at != 0)
        updates->due_at = atl_clock_monotonic() + updates->recount_pause;
}

json_object *site_updates_advance(struct site_updates *updates, json_object *resources, json_object *tasks)
{
    notice_apt_tasks(updates, tasks);
    if (updates->rows == NULL && atl_clock_monotonic() >= updates->due_at)
        begin_count(updates, resources);
    if (!atomic_exchange(&updates->has_ended, false))
        return NULL;

    (void)atl_threads_join(&updates->thread, 0);
    plan_recount(updates);
    return ATL_STEAL(updates->rows);
}

void site_updates_done(struct site_updates *updates)
{
    (void)atl_threads_join(&updates->thread, 0);
    (void)json_object_put(ATL_STEAL(updates->rows));
}
