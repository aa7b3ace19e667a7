/* Fence devices: options, agent input and the power-off sequence. */
#include "core/fence.h"

#include <string.h>

#include "pure/base/backoff.h"
#include "pure/base/text.h"

constexpr int LINES_MAX = 32;
constexpr int MESSAGE_MAX = 200;

/* --- agent input and output --- */

enum kind { KIND_PLAIN, KIND_SECRET, KIND_REFUSED };

static bool contains_any(const char *name, const char *const *parts)
{
    for (; *parts != NULL; parts++)
        if (strstr(name, *parts) != NULL)
            return true;
    return false;
}

/*
 * Classifies an option of fence-agents. Rejects options that run another program, log secrets or override the
 * requested action.
 */
static enum kind kind_of(const char *key, size_t length)
{
    static const char *const refused[] = {"script", "path", "debug", "verbose", "ssh_opt", NULL};
    static const char *const secret[] = {"pass", "secret", "community", "token", "_key", NULL};
    static const char *const ours[] = {"action", "method", "delay", "quiet", "option", "help", "version"};
    char name[64];
    if (length >= sizeof name)
        return KIND_REFUSED;
    for (size_t i = 0; i < length; i++)
        name[i] = (char)(key[i] == '-' ? '_' : (key[i] >= 'A' && key[i] <= 'Z') ? key[i] + 32 : key[i]);
    name[length] = '\0';
    for (size_t i = 0; i < ATL_COUNT(ours); i++)
        if (strcmp(name, ours[i]) == 0)
            return KIND_REFUSED;
    if (contains_any(name, refused))
        return KIND_REFUSED;
    return contains_any(name, secret) ? KIND_SECRET : KIND_PLAIN;
}

static bool is_key(const char *text, size_t length)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    return length > 0 && strspn(text, letters) >= length && text[0] != '-';
}

static bool is_plain(const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f)
            return false;
    return true;
}

/* One KEY=VALUE, `length` bytes. */
static void check_option(const char *all, const char *at, size_t length, struct atl_errors *errors)
{
    const char *equals = memchr(at, '=', length);
    size_t key = equals != NULL ? (size_t)(equals - at) : length;
    if (equals == NULL || !is_key(at, key) || !is_plain(at, length)) {
        atl_errors_add(errors, "options", "'%.*s' is not KEY=VALUE", (int)(length < 64 ? length : 64), at);
        return;
    }
    enum kind kind = kind_of(at, key);
    if (kind == KIND_REFUSED)
        atl_errors_add(errors, "options", "option '%.*s' is not allowed", (int)key, at);
    if (kind == KIND_SECRET && strncmp(equals, "=@", length - key) != 0)
        atl_errors_add(errors, "options", "'%.*s' is a secret: give it as `password`, and %.*s=@ here",
                       (int)key, at, (int)key, at);
    for (const char *other = all; other < at; other += strcspn(other, ",") + 1)
        if (strncmp(other, at, key + 1) == 0)
            atl_errors_add(errors, "options", "'%.*s' is given twice", (int)key, at);
}

void crm_fence_check(const char *options, struct atl_errors *errors)
{
    size_t count = 0;
    for (const char *at = options; *at != '\0';) {
        size_t length = strcspn(at, ",");
        if (++count > LINES_MAX) {
            atl_errors_add(errors, "options", "more than %d options", LINES_MAX);
            return;
        }
        check_option(options, at, length, errors);
        at += length;
        at += *at == ',';
    }
}

/* Only the options of time cannot change where the password goes. */
static bool is_timing(const char *key, size_t length)
{
    static const char *const names[] = {"login_timeout", "power_timeout", "power_wait", "retry_on",
                                        "shell_timeout"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strlen(names[i]) == length && strncmp(key, names[i], length) == 0)
            return true;
    return false;
}

static const char *skip_timing(const char *at)
{
    while (*at != '\0' && is_timing(at, strcspn(at, "=,")) && at[strcspn(at, "@,")] != '@') {
        at += strcspn(at, ",");
        at += *at == ',';
    }
    return at;
}

/* The order counts, because an agent takes the last of two names for one option, such as ip and ipaddr. */
bool crm_fence_same_access(const char *options, const char *others)
{
    const char *left = skip_timing(options ?: "");
    const char *right = skip_timing(others ?: "");
    while (*left != '\0' || *right != '\0') {
        const size_t length = strcspn(left, ",");
        if (length != strcspn(right, ",") || strncmp(left, right, length) != 0)
            return false;
        left = skip_timing(left + length + (left[length] == ','));
        right = skip_timing(right + length + (right[length] == ','));
    }
    return true;
}

const char *crm_fence_input(const char *action, const char *options, const char *password,
                            struct atl_arena *arena)
{
    const char *text = atl_arena_format(arena, "action=%s\n", action);
    bool has_password = password == NULL;
    for (const char *at = options ?: ""; *at != '\0';) {
        size_t length = strcspn(at, ",");
        bool secret = length > 2 && atl_text_begins(at + length - 2, "=@");
        if (secret && password != NULL)
            text = atl_arena_format(arena, "%s%.*s%s\n", text, (int)length - 1, at, password);
        else if (!secret && length > 0)
            text = atl_arena_format(arena, "%s%.*s\n", text, (int)length, at);
        has_password = has_password || secret;
        at += length;
        at += *at == ',';
    }
    return has_password ? text : atl_arena_format(arena, "%spassword=%s\n", text, password);
}

const char *crm_fence_message(const char *output, const char *password, struct atl_arena *arena)
{
    const char *line = output;
    size_t length = 0;
    for (const char *at = output; *at != '\0';) {
        size_t size = strcspn(at, "\r\n");
        if (size > 0) {
            line = at;
            length = size;
        }
        at += size;
        at += *at != '\0';
    }
    char *message = atl_arena_strndup(arena, line, length < MESSAGE_MAX ? length : MESSAGE_MAX);
    if (length == 0)
        return "the fence agent printed nothing";
    /* Search the whole output, because the shortened line may contain only part of the password. */
    if (password != NULL && password[0] != '\0' && strstr(output, password) != NULL)
        return "the output of the fence agent is hidden because it contains the password";
    for (char *at = message; *at != '\0'; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            *at = ' ';
    return message;
}

/* --- the power-off sequence --- */

void crm_fence_request(struct crm_fence *fence, const struct crm_fence_revisions *seen, atl_ns now)
{
    if (fence->step != CRM_FENCE_IDLE || now < fence->due)
        return;
    fence->step = CRM_FENCE_OFF;
    fence->tries = 0;
    fence->confirmed = false;
    fence->seen = *seen;
}

enum crm_fence_step crm_fence_next(const struct crm_fence *fence, atl_ns now)
{
    return now >= fence->due ? fence->step : CRM_FENCE_IDLE;
}

static void schedule_retry(struct crm_fence *fence, atl_ns now)
{
    const int64_t pause_s = atl_backoff(1, fence->failures, CRM_FENCE_PAUSE_MAX_S);
    fence->failures++;
    fence->step = CRM_FENCE_IDLE;
    fence->due = now + pause_s * ATL_SECOND;
}

bool crm_fence_answer(struct crm_fence *fence, bool off, const struct crm_fence_revisions *seen, atl_ns now)
{
    atl_assert(fence->step != CRM_FENCE_IDLE);
    if (fence->step == CRM_FENCE_OFF) {
        fence->step = CRM_FENCE_STATUS;
        fence->due = now;
        return false;
    }
    if (!off) {
        fence->due = now + ATL_SECOND;
        if (++fence->tries >= CRM_FENCE_TRIES)
            schedule_retry(fence, now);
        return false;
    }
    if (!atl_revision_equal(fence->seen.lock,
                            seen->lock)) { /* the node has rebooted and acquired its lock again */
        schedule_retry(fence, now);
        return false;
    }
    fence->step = CRM_FENCE_IDLE;
    fence->due = now;
    fence->failures = 0;
    fence->confirmed = true;
    fence->seen = *seen;
    return true;
}

bool crm_fence_holds(struct crm_fence *fence, bool member, const struct crm_fence_revisions *seen)
{
    if (member || !atl_revision_equal(fence->seen.lock, seen->lock) ||
        !atl_revision_equal(fence->seen.heartbeat, seen->heartbeat))
        fence->confirmed = false;
    return fence->confirmed;
}
