/* The rules of matchers, and the pauses between deliveries. */
#include "core/matcher.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "atoll/notification/v1/notification.msg.h"
#include "core/template.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int DAY_S = 86400;
constexpr int WEEK_DAYS = 7;
constexpr int THURSDAY = 3;
constexpr int MATCH_STEPS_MAX = 100000;
constexpr int PAUSE_MIN_S = 60;
constexpr int PAUSE_MAX_S = 3600;
constexpr int GIVE_UP_S = 5 * DAY_S;

enum outcome { INVALID, NO, YES };

struct event {
    const Atoll__Notification__V1__Message *message;
    int64_t local_time;
};

static const char *const severities[] = {"info", "notice", "warning", "error", "unknown"};

static enum outcome match_severity(char *rule, const struct event *event)
{
    enum outcome outcome = INVALID;
    for (const char *word; (word = atl_text_item(&rule, ",;")) != NULL;) {
        if (!ATL_TEXTS_HAVE(severities, ATL_COUNT(severities), word))
            return INVALID;
        outcome = outcome == YES || strcmp(word, event->message->severity) == 0 ? YES : NO;
    }
    return outcome;
}

static enum outcome match_regex(const char *pattern, const char *value)
{
    int error = 0;
    PCRE2_SIZE offset = 0;
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, 0, &error, &offset, NULL);
    if (code == NULL)
        return INVALID;

    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    atl_assert(data != NULL && context != NULL);
    (void)pcre2_set_match_limit(context, MATCH_STEPS_MAX);

    bool matches =
        value != NULL && pcre2_match(code, (PCRE2_SPTR)value, strlen(value), 0, 0, data, context) >= 0;
    pcre2_match_context_free(context);
    pcre2_match_data_free(data);
    pcre2_code_free(code);
    return matches ? YES : NO;
}

static enum outcome match_field(char *rule, const struct event *event)
{
    const char *kind = strsep(&rule, ":");
    char *name = strsep(&rule, "=");
    if (rule == NULL || name[0] == '\0')
        return INVALID;

    const char *value = node_find_field(event->message, atl_text_trim(name));
    if (strcmp(kind, "regex") == 0)
        return match_regex(rule, value);
    if (strcmp(kind, "exact") != 0)
        return INVALID;

    for (char *item; value != NULL && (item = strsep(&rule, ",")) != NULL;)
        if (strcmp(atl_text_trim(item), value) == 0)
            return YES;
    return NO;
}

/* Reads a weekday, and moves *at past it. Returns 0 for Monday, or -1 for an unknown word. */
static int read_weekday(char **at)
{
    static const char *const names[] = {"monday", "tuesday",  "wednesday", "thursday",
                                        "friday", "saturday", "sunday"};
    size_t length = strspn(*at, "abcdefghijklmnopqrstuvwxyz");
    const char *word = *at;
    *at += length;
    for (int day = 0; day < WEEK_DAYS && length >= 3; day++)
        if (strncmp(names[day], word, length) == 0)
            return day;
    return -1;
}

static enum outcome match_weekdays(char *list, int today)
{
    enum outcome outcome = NO;
    for (char *item; (item = strsep(&list, ",")) != NULL;) {
        int first = read_weekday(&item);
        size_t separator = atl_text_begins(item, "..") ? 2 : item[0] == '-';
        item += separator;
        int last = separator > 0 ? read_weekday(&item) : first;
        if (first < 0 || last < 0 || item[0] != '\0')
            return INVALID;
        if ((today - first + WEEK_DAYS) % WEEK_DAYS <= (last - first + WEEK_DAYS) % WEEK_DAYS)
            outcome = YES;
    }
    return outcome;
}

/* Returns the minutes of "8" or "8:30" since midnight, or -1. */
static long read_minutes(char **at)
{
    if (!isdigit((unsigned char)**at))
        return -1;
    long hours = strtol(*at, at, 10);
    long minutes = (*at)[0] == ':' && isdigit((unsigned char)(*at)[1]) ? strtol(*at + 1, at, 10) : 0;
    return hours <= 24 && minutes < 60 && hours * 60 + minutes <= DAY_S / 60 ? hours * 60 + minutes : -1;
}

static enum outcome match_calendar(char *rule, const struct event *event)
{
    int64_t time = event->local_time > 0 ? event->local_time : 0;
    enum outcome days = YES;
    char *word = atl_text_item(&rule, "");
    if (word != NULL && !isdigit((unsigned char)word[0])) {
        days = match_weekdays(atl_text_lower(word), (int)((time / DAY_S + THURSDAY) % WEEK_DAYS));
        word = atl_text_item(&rule, "");
        if (word == NULL || days == INVALID)
            return days;
    }

    long first = word != NULL ? read_minutes(&word) : -1;
    if (first < 0 || *word++ != '-')
        return INVALID;

    long end = read_minutes(&word);
    long now = (long)(time % DAY_S / 60);
    if (end < 0 || end == first || word[0] != '\0' || atl_text_item(&rule, "") != NULL)
        return INVALID;
    bool is_inside = first < end ? now >= first && now < end : now >= first || now < end;
    return is_inside ? days : NO;
}

enum atl_code node_match(const Atoll__Notification__V1__Entry *matcher,
                         const Atoll__Notification__V1__Message *message, int64_t local_time,
                         bool *ret_matches, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct event event = {message, local_time};
    const struct {
        const char *field;
        const char *form;
        char **rules;
        size_t count;
        enum outcome (*match)(char *rule, const struct event *event);
    } kinds[] = {
        {"match-severity", "a list of info, notice, warning, error and unknown", matcher->match_severity,
         matcher->n_match_severity, match_severity},
        {"match-field", "exact:FIELD=A,B or regex:FIELD=PATTERN", matcher->match_field,
         matcher->n_match_field, match_field},
        {"match-calendar", "a time span such as mon..fri 9:00-17:00", matcher->match_calendar,
         matcher->n_match_calendar, match_calendar},
    };
    size_t rules = 0;
    size_t matching = 0;
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        for (size_t k = 0; k < kinds[i].count; k++) {
            enum outcome outcome = kinds[i].match(atl_arena_strdup(&arena, kinds[i].rules[k]), &event);
            if (outcome == INVALID)
                return atl_fail(err, ATL_E_INVALID, kinds[i].field, "'%.100s' is not %s", kinds[i].rules[k],
                                kinds[i].form);
            rules++;
            matching += outcome == YES;
        }

    bool matches =
        matching == rules || (matching > 0 && matcher->mode != NULL && strcmp(matcher->mode, "any") == 0);
    *ret_matches = matches != (matcher->invert_match != 0);
    return ATL_OK;
}

static bool has_common_severity(const Atoll__Notification__V1__Entry *matcher, struct atl_arena *arena)
{
    auto rules = pb_notification_entry();
    auto message = pb_notification_message();
    bool matches = false;
    rules.match_severity = matcher->match_severity;
    rules.n_match_severity = matcher->n_match_severity;
    for (size_t i = 0; i < ATL_COUNT(severities); i++) {
        message.severity = atl_arena_strdup(arena, severities[i]);
        if (node_match(&rules, &message, 0, &matches, NULL) == ATL_OK && matches)
            return true;
    }
    return false;
}

/* Returns the field of a rule, and moves *rule to its values. */
static const char *read_field_name(char **rule)
{
    (void)strsep(rule, ":");
    return *rule != NULL ? atl_text_trim(strsep(rule, "=")) : "";
}

/* True if a field with this value fulfils all rules for that field. */
static bool fulfils_field_rules(const Atoll__Notification__V1__Entry *matcher, const char *name, char *value,
                                struct atl_arena *arena)
{
    auto message = pb_notification_message();
    message.type = message.hostname = message.job = message.alert = value;
    for (size_t i = 0; i < matcher->n_match_field; i++) {
        char *rule = atl_arena_strdup(arena, matcher->match_field[i]);
        if (strcmp(read_field_name(&rule), name) == 0 &&
            match_field(atl_arena_strdup(arena, matcher->match_field[i]), &(struct event){&message, 0}) !=
                YES)
            return false;
    }
    return true;
}

static bool is_listed(const char *const *names, const char *name)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

/* Returns the flaw of one rule of match-field, or NULL. */
static const char *find_field_flaw(const Atoll__Notification__V1__Entry *matcher, const char *rule,
                                   bool needs_all, struct atl_arena *arena)
{
    char *values = atl_arena_strdup(arena, rule);
    const char *name = read_field_name(&values);
    if (!is_listed(node_field_names, name))
        return atl_arena_format(arena, "match-field: no notification has the field '%.60s'", name);
    if (!atl_text_begins(rule, "exact:"))
        return NULL;

    bool can_match = !needs_all;
    for (char *value; (value = strsep(&values, ",")) != NULL;) {
        value = atl_text_trim(value);
        if (strcmp(name, "type") == 0 && !is_listed(node_event_types, value))
            return atl_arena_format(arena, "match-field: no notification has the type '%.60s'", value);
        can_match = can_match || fulfils_field_rules(matcher, name, value, arena);
    }
    return can_match
               ? NULL
               : atl_arena_format(arena,
                                  "match-field: no value of %s fulfils all rules; list the values in one "
                                  "rule, or set mode to any",
                                  name);
}

struct atl_list node_find_matcher_flaws(const Atoll__Notification__V1__Entry *matcher,
                                        struct atl_arena *arena)
{
    const bool needs_all = !atl_text_is(matcher->mode, "any");
    struct atl_list flaws = {0};
    if (!atl_text_is(matcher->type, "matcher"))
        return flaws;
    if (needs_all && !has_common_severity(matcher, arena))
        atl_list_add(&flaws,
                     "match-severity: no severity fulfils all rules; list them in one rule, such as "
                     "warning,error, or set mode to any",
                     arena);
    for (size_t i = 0; i < matcher->n_match_field; i++) {
        const char *flaw = find_field_flaw(matcher, matcher->match_field[i], needs_all, arena);
        if (flaw != NULL)
            atl_list_add(&flaws, flaw, arena);
    }
    return flaws;
}

void node_record_attempt(Atoll__Notification__V1__Delivery *delivery, char *error, int64_t now)
{
    const int64_t pause_s = atl_backoff(PAUSE_MIN_S, delivery->tries, PAUSE_MAX_S);
    bool waits = error != NULL && now - delivery->time < GIVE_UP_S;
    pb_notification_delivery_set_tries(delivery, delivery->tries + 1);
    pb_notification_delivery_set_state(delivery, error == NULL ? "sent" : "dropped");
    if (waits)
        pb_notification_delivery_set_state(delivery, "waiting");
    delivery->error = error;
    delivery->has_next_try = waits;
    delivery->next_try = now + pause_s;
}

bool node_is_rejection(long status)
{
    return status == 400 || status == 413 || status == 414 || status == 422 || status == 431;
}

void node_record_rejection(Atoll__Notification__V1__Queued *queued, const char *target, bool is_rejected,
                           struct atl_arena *arena)
{
    char **targets = atl_arena_array(arena, char *, queued->n_rejected_by + 1);
    size_t count = 0;
    for (size_t i = 0; i < queued->n_rejected_by; i++)
        if (strcmp(queued->rejected_by[i], target) != 0)
            targets[count++] = queued->rejected_by[i];
    if (is_rejected)
        targets[count++] = atl_arena_strdup(arena, target);
    queued->rejected_by = targets;
    queued->n_rejected_by = count;
}

bool node_was_rejected(const Atoll__Notification__V1__Queued *queued,
                       const Atoll__Notification__V1__Delivery *delivery)
{
    for (size_t i = 0; i < queued->n_rejected_by; i++)
        if (atl_text_is(delivery->target, queued->rejected_by[i]))
            return true;
    return false;
}

bool node_is_delivery_due(const Atoll__Notification__V1__Delivery *delivery, int64_t now)
{
    return delivery->next_try <= now || delivery->next_try - now > PAUSE_MAX_S;
}
