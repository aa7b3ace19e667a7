/* Follows the events of a site, or polls a site that has none. */
#include "io/log.h"
#include "io/wait.h"
#include "link/link.h"
#include "pure/backoff.h"
#include "pure/text.h"
#include "pure/url.h"

#define POLL_PERIOD    (5 * ATL_SECOND)
#define EVENT_PAUSE    (500 * ATL_MS) /* one pass serves all events of this time */
#define FULL_PERIOD    ATL_MINUTE
#define UPDATES_PERIOD (30 * ATL_MINUTE)
#define FIRST_RECOUNT  (15 * ATL_SECOND)

struct follower {
    struct site_link *link;
    json_object *lists[SITE_LISTS];
    bool is_stale[SITE_LISTS];
    bool has_events;
    char position[65];
    atl_ns full_at;
    int64_t contact; /* the last one, by the wall clock */

    /* Each pass asks one node for its updates, because that is slow. */
    json_object *counted; /* NULL: no count is in progress */
    atl_ns updates_at;
    atl_ns recount_pause; /* 0: the last count had no error */
    int64_t apt_ended;    /* the end of the newest task of apt, by the site's clock */
};

static void publish_list(struct follower *follower, enum site_list list)
{
    struct site_link *link = follower->link;
    struct site_rows *rows = site_rows_new(link->site->site, list, follower->lists[list]);
    (void)pthread_mutex_lock(&link->mutex);
    struct site_rows *unseen = link->fresh[list];
    link->fresh[list] = rows;
    (void)pthread_mutex_unlock(&link->mutex);
    site_rows_free(&unseen);
}

static void publish_status(struct follower *follower, enum site_status status, const char *error)
{
    struct site_link *link = follower->link;
    (void)pthread_mutex_lock(&link->mutex);
    const bool is_new = link->state.status != status;
    link->state.status = status;
    link->state.since = is_new ? follower->contact : link->state.since;
    (void)atl_copy(link->state.error, sizeof link->state.error, error);
    (void)pthread_mutex_unlock(&link->mutex);

    if (is_new && status == SITE_AWAY)
        atl_log(ATL_WARNING, "site-away", "site '%s' is away: %s", link->site->site, error);
    else if (is_new)
        atl_log(ATL_INFO, "site-online", "site '%s' is online", link->site->site);
}

static json_object *find_uncounted_node(const struct follower *follower)
{
    json_object *resources = follower->lists[SITE_RESOURCES];
    for (size_t i = 0; i < atl_json_length(resources); i++) {
        json_object *entry = atl_json_at(resources, i);
        if (strcmp(atl_json_text(entry, "type"), "node") == 0 &&
            atl_json_find(follower->counted, "node", atl_json_text(entry, "node")) == NULL)
            return entry;
    }
    return NULL;
}

static json_object *count_updates(struct site_link *link, const char *node)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_JSON_AT_EXIT json_object *packages = NULL;
    struct atl_error error = {0};
    json_object *row = json_object_new_object();
    (void)json_object_object_add(row, "node", json_object_new_string(node));
    if (site_link_get(link, atl_arena_format(&arena, "/nodes/%s/apt/update", atl_url_escape(node, &arena)),
                      &packages, &error) != ATL_OK) {
        (void)json_object_object_add(row, "error", json_object_new_string(error.text));
        return row;
    }

    int64_t security = 0;
    for (size_t i = 0; i < atl_json_length(packages); i++)
        security += atl_json_number(atl_json_at(packages, i), "Security") != 0;
    (void)json_object_object_add(row, "updates", json_object_new_int64((int64_t)atl_json_length(packages)));
    if (atl_text_is(link->site->type, "atoll")) /* others do not mark them */
        (void)json_object_object_add(row, "security", json_object_new_int64(security));
    return row;
}

static void notice_apt_tasks(struct follower *follower)
{
    for (size_t i = 0; i < atl_json_length(follower->lists[SITE_TASKS]); i++) {
        json_object *task = atl_json_at(follower->lists[SITE_TASKS], i);
        const char *type = atl_json_text(task, "type");
        if ((!atl_text_begins(type, "apt") && !atl_text_ends(type, "upgrade")) ||
            atl_json_number(task, "endtime") <= follower->apt_ended)
            continue;
        follower->apt_ended = atl_json_number(task, "endtime");
        follower->updates_at = 0;
    }
}

/* A node that was busy or restarting must not show its error for a whole period. */
static void plan_recount(struct follower *follower)
{
    bool has_error = false;
    for (size_t i = 0; i < atl_json_length(follower->counted); i++)
        has_error |= atl_json_get(atl_json_at(follower->counted, i), "error") != NULL;
    follower->recount_pause =
        has_error ? atl_backoff_next(follower->recount_pause, FIRST_RECOUNT, UPDATES_PERIOD) : 0;
    if (has_error && follower->updates_at != 0)
        follower->updates_at = atl_clock_monotonic() + follower->recount_pause;
}

static void continue_count(struct follower *follower)
{
    notice_apt_tasks(follower);
    if (follower->counted == NULL && atl_clock_monotonic() < follower->updates_at)
        return;
    if (follower->counted == NULL) {
        follower->counted = json_object_new_array();
        follower->updates_at = atl_clock_monotonic() + UPDATES_PERIOD;
    }

    json_object *node = find_uncounted_node(follower);
    if (node != NULL)
        (void)json_object_array_add(follower->counted,
                                    count_updates(follower->link, atl_json_text(node, "node")));
    if (find_uncounted_node(follower) != NULL)
        return;
    plan_recount(follower);
    (void)json_object_put(follower->lists[SITE_UPDATES]);
    follower->lists[SITE_UPDATES] = ATL_STEAL(follower->counted);
    publish_list(follower, SITE_UPDATES);
}

/* The position in the events comes first, so that no change falls between it and the lists. */
static enum atl_code begin_full_read(struct follower *follower, struct atl_error *err)
{
    struct site_link *link = follower->link;
    ATL_JSON_AT_EXIT json_object *data = NULL;
    ATL_TRY(site_link_get(link, "/version", &data, err));
    (void)pthread_mutex_lock(&link->mutex);
    (void)atl_copy(link->state.version, sizeof link->state.version, atl_json_text(data, "version"));
    (void)pthread_mutex_unlock(&link->mutex);

    const bool is_atoll = atl_text_is(link->site->type, "atoll");
    follower->has_events = is_atoll && site_link_get(link, "/cluster/events?wait=0", &data, NULL) == ATL_OK;
    (void)atl_copy(follower->position, sizeof follower->position, atl_json_text(data, "id"));
    follower->is_stale[SITE_RESOURCES] = follower->is_stale[SITE_TASKS] = true;
    follower->is_stale[SITE_WARNINGS] = is_atoll;
    follower->full_at = atl_clock_monotonic() + FULL_PERIOD;
    return ATL_OK;
}

static enum atl_code read_lists(struct follower *follower, struct atl_error *err)
{
    static const char *const paths[] = {"/cluster/resources", "/cluster/tasks", "/cluster/warnings"};
    if (atl_clock_monotonic() >= follower->full_at)
        ATL_TRY(begin_full_read(follower, err));
    for (enum site_list list = 0; list < ATL_COUNT(paths); list++) {
        if (!follower->is_stale[list])
            continue;
        const enum atl_code code = site_link_get(follower->link, paths[list], &follower->lists[list], err);
        if (code != ATL_OK && (list == SITE_RESOURCES || code == ATL_E_UNAVAILABLE))
            return code;
        follower->is_stale[list] = false;
        publish_list(follower, list);
    }
    return ATL_OK;
}

static enum atl_code wait_for_events(struct follower *follower, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_JSON_AT_EXIT json_object *data = NULL;
    (void)atl_wait_sleep(EVENT_PAUSE, &follower->link->is_closed);
    ATL_TRY(site_link_get(
        follower->link,
        atl_arena_format(&arena, "/cluster/events?topic=guest,node,storage,pool,task&wait=%d&since=%s",
                         follower->counted != NULL ? 0 : 5, atl_url_escape(follower->position, &arena)),
        &data, err));
    (void)atl_copy(follower->position, sizeof follower->position, atl_json_text(data, "id"));

    bool is_changed = false;
    json_object *event = NULL;
    for (size_t i = 0; (event = atl_json_item(data, "events", i)) != NULL; i++) {
        const char *name = atl_json_text(event, "event");
        follower->is_stale[SITE_TASKS] |= strcmp(name, "task") == 0;
        follower->full_at = strcmp(name, "reset") == 0 ? 0 : follower->full_at;
        if (strcmp(name, "resource") != 0 || follower->is_stale[SITE_RESOURCES])
            continue;
        is_changed = site_rows_apply(follower->lists[SITE_RESOURCES], atl_json_get(event, "data"));
        follower->is_stale[SITE_RESOURCES] = !is_changed;
    }
    if (is_changed)
        publish_list(follower, SITE_RESOURCES);
    return ATL_OK;
}

static void wait_for_poll(struct follower *follower)
{
    struct atl_wait wait = atl_wait_begin(POLL_PERIOD, EVENT_PAUSE);
    wait.cancel = &follower->link->is_closed;
    while (atl_wait_pause(&wait))
        if (atomic_exchange(&follower->link->was_changed, false))
            break;
    follower->is_stale[SITE_RESOURCES] = follower->is_stale[SITE_TASKS] = true;
}

static enum atl_code run_pass(struct follower *follower, size_t *failures, struct atl_error *err)
{
    ATL_TRY(read_lists(follower, err));
    *failures = 0;
    follower->contact = atl_clock_wall_seconds();
    publish_status(follower, SITE_ONLINE, "");

    continue_count(follower);
    if (follower->has_events)
        return wait_for_events(follower, err);
    wait_for_poll(follower);
    return ATL_OK;
}

void site_link_follow(struct site_link *link)
{
    struct follower follower = {.link = link, .contact = atl_clock_wall_seconds()};
    size_t failures = 0;
    while (!atomic_load(&link->is_closed)) {
        struct atl_error error = {0};
        if (run_pass(&follower, &failures, &error) == ATL_OK)
            continue;
        follower.full_at = 0;
        site_link_use_next_address(link);

        /* The first address gets a second try, because its gateway may just have restarted. */
        const bool is_away = ++failures > link->addresses.count && !atomic_load(&link->is_closed);
        if (is_away)
            publish_status(&follower, SITE_AWAY, error.text);
        (void)atl_wait_sleep(is_away ? 3 * ATL_SECOND : ATL_SECOND, &link->is_closed);
    }

    (void)json_object_put(follower.counted);
    for (enum site_list list = 0; list < SITE_LISTS; list++)
        (void)json_object_put(follower.lists[list]);
}
