/* Follows the events of a site, or polls a site that has none. */
#include "io/log.h"
#include "io/wait.h"
#include "link/link.h"
#include "link/updates.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

constexpr atl_ns POLL_PERIOD = 5 * ATL_SECOND;
constexpr atl_ns EVENT_PAUSE = 500 * ATL_MS; /* one pass serves all events of this time */
constexpr atl_ns FULL_PERIOD = ATL_MINUTE;

struct follower {
    struct site_link *link;
    json_object *lists[SITE_LISTS];
    bool is_stale[SITE_LISTS];
    bool has_events;
    char position[65];
    atl_ns full_at;
    atl_ns asked_at[SITE_LISTS]; /* when the last successful request for each list began */
    int64_t contact;             /* the last one, by the wall clock */
    struct site_updates updates;
};

static void publish_list(struct follower *follower, enum site_list list)
{
    struct site_link *link = follower->link;
    struct site_rows *rows = site_rows_new(link->site->site, list, follower->lists[list]);
    rows->asked_at = follower->asked_at[list];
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

static void continue_count(struct follower *follower)
{
    json_object *rows = site_updates_advance(&follower->updates, follower->lists[SITE_RESOURCES],
                                             follower->lists[SITE_TASKS]);
    if (rows == NULL)
        return;
    (void)json_object_put(follower->lists[SITE_UPDATES]);
    follower->lists[SITE_UPDATES] = rows;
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
    /* A site whose compute-agent is down cannot name its release, and stays online. */
    if (is_atoll && site_link_check_release(link, err) == ATL_E_STATE)
        return ATL_E_STATE;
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
        const atl_ns asked_at = atl_clock_monotonic();
        const enum atl_code code = site_link_get(follower->link, paths[list], &follower->lists[list], err);
        if (code != ATL_OK && (list == SITE_RESOURCES || code == ATL_E_UNAVAILABLE))
            return code;
        follower->asked_at[list] = asked_at;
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
                         follower->updates.rows != NULL ? 0 : 5, atl_url_escape(follower->position, &arena)),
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
    struct follower follower = {.link = link, .contact = atl_clock_wall_seconds(), .updates.link = link};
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

    site_updates_done(&follower.updates);
    for (enum site_list list = 0; list < SITE_LISTS; list++)
        (void)json_object_put(follower.lists[list]);
}
