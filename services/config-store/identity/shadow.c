/* Follows /etc/shadow; see shadow.h. */
#include "identity/shadow.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "core/tree/ops.h"
#include "identity/identity.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/text.h"

constexpr atl_ns HELPER_DEADLINE = 10 * ATL_SECOND;
constexpr atl_ns RETRY_DELAY = 5 * ATL_SECOND;
constexpr int DIGESTS_BYTES_MAX = 8 << 20;
constexpr int HELPER_LACKS_RIGHTS = 3;

struct shadow_waiter {
    struct shadow_waiter *next;
    void (*fn)(void *user);
    void *user;
};

struct config_shadow {
    struct config_service *config;
    char *helper;
    char *path; /* has the digests of the last comparison */
    int fd;
    struct atl_watch *watch;
    struct atl_timer *timer;
    struct atl_process *process;
    char *digests; /* of the comparison whose transaction is under way */
    struct shadow_waiter *waiters;
    bool is_busy;
    bool is_outdated; /* the file has changed during the comparison */
    bool has_failed;
};

static void begin_comparison(struct config_shadow *shadow);

static void on_comparison_due(void *user)
{
    struct config_shadow *shadow = user;
    shadow->timer = NULL;
    begin_comparison(shadow);
}

/* failure may be NULL. */
static void end_comparison(struct config_shadow *shadow, const char *failure)
{
    free(ATL_STEAL(shadow->digests));
    if (failure != NULL && !shadow->has_failed)
        atl_log(ATL_WARNING, "shadow-not-compared", "sessions may outlive a change in /etc/shadow: %s",
                failure);
    shadow->has_failed = failure != NULL;
    shadow->is_busy = false;
    if (failure != NULL && shadow->timer == NULL)
        shadow->timer = atl_loop_timer(shadow->config->loop, RETRY_DELAY, 0, on_comparison_due, shadow);
    if (failure == NULL && shadow->is_outdated)
        begin_comparison(shadow);
    for (struct shadow_waiter *next = ATL_STEAL(shadow->waiters); next != NULL;) {
        const struct shadow_waiter waiter = *next; /* the answer frees it */
        next = waiter.next;
        waiter.fn(waiter.user);
    }
}

static void save_digests(struct config_shadow *shadow)
{
    struct atl_error error = {0};
    const enum atl_code code =
        atl_fs_replace(shadow->path, shadow->digests, strlen(shadow->digests), NULL, &error);
    end_comparison(shadow, code == ATL_OK ? NULL : error.text);
}

static void on_sessions_ended(const struct config_store_result *result, void *user)
{
    if (result->code == ATL_OK)
        save_digests(user);
    else
        end_comparison(user, result->error.text);
}

static struct atl_list split_digests(const char *text, struct atl_arena *arena)
{
    struct atl_list lines = {0};
    char *rest = atl_arena_strdup(arena, text);
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
        if (line[0] != '\0')
            atl_list_append(&lines, line, arena);
    atl_list_sort(&lines);
    return lines;
}

/* Gives a new stamp to each user whose line of `before` is gone. */
static void end_sessions(struct config_shadow *shadow, const char *before)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct config_tree *tree = config_store_tree(shadow->config->store);
    const char *users = config_tree_text(tree, CONFIG_USERS);
    const struct atl_list old = split_digests(before, &arena);
    const struct atl_list present = split_digests(shadow->digests, &arena);
    struct atl_acl *acl = NULL;
    bool is_changed = false;
    for (size_t i = 0; i < old.count; i++) {
        if (atl_list_has(&present, old.items[i]))
            continue;
        const char *id = atl_arena_format(&arena, "%.*s@pam", (int)strcspn(old.items[i], ":"), old.items[i]);
        acl = acl ?: atl_acl_parse(users, strlen(users), &arena, NULL);
        if (atl_acl_user(acl, id) == NULL && strcmp(id, "root@pam") != 0)
            continue;
        atl_acl_add_user(acl, id)->stamp = config_new_stamp();
        is_changed = true;
    }
    if (!is_changed) {
        save_digests(shadow);
        return;
    }
    atl_acl_write(acl, &text);
    const struct config_compare compare = config_tree_unchanged(tree, CONFIG_USERS);
    const struct config_op put = {
        .kind = CONFIG_PUT, .path = CONFIG_USERS, .bytes = (const uint8_t *)text.data, .size = text.length};
    const struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = &put, .op_count = 1};
    config_store_txn(shadow->config->store, &txn, NULL, on_sessions_ended, shadow);
}

static void on_digests_read(const struct atl_process_end *end, void *user)
{
    struct config_shadow *shadow = user;
    ATL_BUF_AT_EXIT struct atl_buf before = {0};
    struct atl_error error = {0};
    shadow->process = NULL;
    if (end->exit_status != 0 || end->truncated) { /* without its rights, the helper admits no login either */
        end_comparison(shadow,
                       end->exit_status == HELPER_LACKS_RIGHTS ? NULL : "atoll-pam-helper has failed");
        return;
    }
    shadow->digests = atl_strdup(end->output ?: "");
    const enum atl_code code = atl_fs_read(shadow->path, DIGESTS_BYTES_MAX, NULL, &before, &error);
    if (code == ATL_OK || code == ATL_E_ABSENT)
        end_sessions(shadow, before.data ?: "");
    else
        end_comparison(shadow, error.text);
}

static void begin_comparison(struct config_shadow *shadow)
{
    struct atl_error error = {0};
    shadow->is_outdated = shadow->is_busy;
    if (shadow->is_busy)
        return;
    shadow->is_busy = true;
    const struct atl_process_options options = {.argv =
                                                    (const char *const[]){shadow->helper, "--digests", NULL},
                                                .capture = DIGESTS_BYTES_MAX,
                                                .timeout = HELPER_DEADLINE};
    const enum atl_code code =
        atl_process_start(shadow->config->loop, &options, on_digests_read, shadow, &shadow->process, &error);
    if (code != ATL_OK)
        end_comparison(shadow, code == ATL_E_ABSENT ? NULL : error.text);
}

static void on_etc_change(void *user, unsigned int)
{
    struct config_shadow *shadow = user;
    alignas(struct inotify_event) char buffer[4096];
    bool is_changed = false;
    for (ssize_t size; (size = read(shadow->fd, buffer, sizeof buffer)) > 0;) {
        for (const char *at = buffer; at < buffer + size;) {
            const struct inotify_event *event = (const void *)at;
            is_changed |= event->len == 0 || strcmp(event->name, "shadow") == 0; /* an overflow has no name */
            at += sizeof *event + event->len;
        }
    }
    if (is_changed)
        begin_comparison(shadow);
}

struct config_shadow *config_shadow_new(struct config_service *config, const char *pam_helper)
{
    struct config_shadow *shadow = atl_new0(struct config_shadow);
    shadow->config = config;
    shadow->helper = atl_strdup(pam_helper);
    shadow->path = atl_format("%s/shadow.digests", config->program->state_dir);
    shadow->fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (shadow->fd >= 0 && inotify_add_watch(shadow->fd, "/etc", IN_CLOSE_WRITE | IN_MOVED_TO) >= 0)
        shadow->watch = atl_loop_fd(config->loop, shadow->fd, ATL_READ, on_etc_change, shadow);
    else
        atl_log(ATL_WARNING, "shadow-not-compared", "cannot watch /etc/shadow: %s", strerror(errno));
    shadow->timer = atl_loop_timer(config->loop, 0, 0, on_comparison_due, shadow);
    return shadow;
}

void config_shadow_free(struct config_shadow **pointer)
{
    struct config_shadow *shadow = ATL_STEAL(*pointer);
    if (shadow == NULL)
        return;
    atl_process_free(shadow->process);
    atl_timer_free(shadow->timer);
    atl_watch_free(shadow->watch);
    if (shadow->fd >= 0)
        (void)close(shadow->fd);
    free(shadow->digests);
    free(shadow->path);
    free(shadow->helper);
    free(shadow);
}

bool config_shadow_defer(struct config_shadow *shadow, struct atl_arena *arena, void (*fn)(void *user),
                         void *user)
{
    if (!shadow->is_busy)
        return false;
    const struct shadow_waiter waiter = {shadow->waiters, fn, user};
    shadow->waiters = atl_arena_copy(arena, &waiter, sizeof waiter);
    return true;
}
