/* The targets and matchers of notifications. */
#include "core/entries.h"

#include <string.h>

#include "atoll/notification/v1/notification.msg.h"
#include "core/letter.h"
#include "core/matcher.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/url.h"

static const char built_in_text[] =
    "sendmail: mail-to-root\n\tmailto-user root@pam\n\tcomment Mail to the address of root@pam\n\n"
    "matcher: default-matcher\n\ttarget mail-to-root\n\tmode any\n\tmatch-severity "
    "notice,warning,error,unknown\n"
    "\tmatch-field exact:type=package-updates\n\tcomment Everything except reports of success\n";

static enum atl_code read_entries(const char *text, struct atl_arena *arena, struct atl_objects *ret_entries,
                                  struct atl_error *err)
{
    *ret_entries = (struct atl_objects){.collection = &node_entry_collection, .arena = arena};
    return atl_objects_read(ret_entries, text, strlen(text), err);
}

static void copy_secrets(Atoll__Notification__V1__Entry *to, const Atoll__Notification__V1__Entry *from)
{
    to->password = from->password;
    to->token = from->token;
    to->secret = from->secret;
    to->n_secret = from->n_secret;
}

enum atl_code node_parse_entries(const char *text, const char *private_text, struct atl_arena *arena,
                                 struct atl_objects *ret_entries, struct atl_error *err)
{
    struct atl_objects entries;
    struct atl_objects secrets;
    struct atl_objects built_in;
    ATL_TRY(read_entries(text, arena, &entries, err));
    ATL_TRY(read_entries(built_in_text, arena, &built_in, err));
    struct atl_error cause;
    if (read_entries(private_text, arena, &secrets, &cause) != ATL_OK)
        return atl_fail_from(err, &cause, "priv/%s", cause.text);

    for (size_t i = 0; i < entries.count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)entries.items[i].message;
        const Atoll__Notification__V1__Entry *secret = atl_objects_get(&secrets, entry->name);
        if (secret != NULL)
            copy_secrets(entry, secret);
        entry->origin = atl_arena_strdup(
            arena, atl_objects_get(&built_in, entry->name) != NULL ? "modified-builtin" : "user-created");
    }

    for (size_t i = 0; i < built_in.count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)built_in.items[i].message;
        entry->origin = atl_arena_strdup(arena, "builtin");
        if (atl_objects_get(&entries, entry->name) == NULL)
            atl_objects_add(&entries, entry->type, entry->name)->message = &entry->base;
    }
    *ret_entries = entries;
    return ATL_OK;
}

void node_format_entries(struct atl_objects *entries, struct atl_arena *arena, char **ret_text,
                         char **ret_private_text)
{
    const Atoll__Notification__V1__Entry empty = pb_notification_entry();
    struct atl_objects secrets = {.collection = &node_entry_collection, .arena = arena};
    size_t kept = 0;
    for (size_t i = 0; i < entries->count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)entries->items[i].message;
        if (entry->origin != NULL && strcmp(entry->origin, "builtin") == 0)
            continue;
        entry->origin = entry->digest = NULL;
        entries->items[kept++] = entries->items[i];
        if (entry->password == NULL && entry->token == NULL && entry->n_secret == 0)
            continue;
        copy_secrets((void *)atl_objects_add(&secrets, entry->type, entry->name)->message, entry);
        copy_secrets(entry, &empty);
    }

    entries->count = kept;
    *ret_text = atl_arena_strdup(arena, atl_objects_list_writes(entries, NULL).items[0].bytes);
    *ret_private_text = atl_arena_strdup(arena, atl_objects_list_writes(&secrets, NULL).items[0].bytes);
}

static enum atl_code check_required(const Atoll__Notification__V1__Entry *entry, struct atl_error *err)
{
    static const char *const required[][2] = {{"smtp", "server"},   {"smtp", "from-address"},
                                              {"gotify", "server"}, {"gotify", "token"},
                                              {"webhook", "url"},   {"webhook", "method"}};
    for (size_t i = 0; i < ATL_COUNT(required); i++)
        if (strcmp(entry->type, required[i][0]) == 0 &&
            !atl_message_given(&atl_msg_notification_v1_Entry, &entry->base, required[i][1]))
            return atl_fail(err, ATL_E_INVALID, required[i][1], "a target of the type %s needs %s",
                            entry->type, required[i][1]);
    if ((strcmp(entry->type, "smtp") == 0 || strcmp(entry->type, "sendmail") == 0) &&
        entry->n_mailto + entry->n_mailto_user == 0)
        return atl_fail(err, ATL_E_INVALID, "mailto", "the target needs mailto or mailto-user");
    if (entry->password != NULL && entry->username == NULL)
        return atl_fail(err, ATL_E_INVALID, "username", "a password needs a username");
    return ATL_OK;
}

enum atl_code node_check_entry(const struct atl_objects *entries, const Atoll__Notification__V1__Entry *entry,
                               struct atl_arena *arena, struct atl_error *err)
{
    auto sample = pb_notification_message();
    struct node_webhook webhook;
    bool matches = false;
    sample.title = sample.severity = atl_arena_strdup(arena, "info");
    ATL_TRY(check_required(entry, err));

    for (size_t i = 0; i < entry->n_target; i++) {
        const Atoll__Notification__V1__Entry *target = atl_objects_get(entries, entry->target[i]);
        if (target == NULL || strcmp(target->type, "matcher") == 0)
            return atl_fail(err, ATL_E_INVALID, "target", "there is no target '%s'", entry->target[i]);
    }
    return strcmp(entry->type, "webhook") == 0 ? node_write_webhook(entry, &sample, arena, &webhook, err)
                                               : node_match(entry, &sample, 0, &matches, err);
}

static bool differs(const char *given, const char *stored)
{
    return given != NULL && (stored == NULL || strcmp(given, stored) != 0);
}

/*
 * Fills in the stored value for each secret that the request names without a value. Sets *keeps if it fills
 * one.
 */
static enum atl_code fill_secrets(const Atoll__Notification__V1__Entry *entry,
                                  Atoll__Notification__V1__Entry *changed, struct atl_arena *arena,
                                  bool *keeps, struct atl_error *err)
{
    struct node_pairs given;
    struct node_pairs stored = {0};
    ATL_TRY(node_parse_pairs(changed->secret, changed->n_secret, "secret", arena, &given, err));
    if (node_parse_pairs(entry->secret, entry->n_secret, "secret", arena, &stored, NULL) != ATL_OK)
        return ATL_OK;

    for (size_t i = 0; i < given.count; i++)
        for (size_t k = 0; k < stored.count; k++) {
            if (given.items[i].value != NULL || strcmp(given.items[i].name, stored.items[k].name) != 0)
                continue;
            changed->secret[i] = entry->secret[k];
            *keeps = true;
        }
    return ATL_OK;
}

/* True if the change can lead the target's requests to another server, site or action. */
static bool changes_destination(const Atoll__Notification__V1__Entry *before,
                                const Atoll__Notification__V1__Entry *after, struct atl_arena *arena)
{
    static const char *const names[] = {"server", "url", "port", "mode", "method", "header", "secret"};
    const struct atl_message *table = &atl_msg_notification_v1_Entry;
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (!atl_text_is(atl_message_text(table, &before->base, names[i], arena),
                         atl_message_text(table, &after->base, names[i], arena)))
            return true;
    return (before->no_proxy != 0) != (after->no_proxy != 0);
}

/* Checks a new or changed entry. Marks a target as restricted if an unprivileged user has set its address. */
static enum atl_code check_change(struct atl_objects *entries, struct atl_change *change,
                                  struct atl_error *err)
{
    const bool is_privileged = *(const bool *)change->user;
    const Atoll__Notification__V1__Entry *before =
        change->before ?: pb_notification_entry_new(entries->arena);
    const Atoll__Notification__V1__Entry *given = change->given;
    Atoll__Notification__V1__Entry *entry = change->after;
    bool keeps_secret = (entry->password != NULL && given->password == NULL) ||
                        (entry->token != NULL && given->token == NULL) ||
                        (entry->n_secret > 0 && given->n_secret == 0);
    if (given->n_secret > 0)
        ATL_TRY(fill_secrets(before, entry, entries->arena, &keeps_secret, err));

    const bool moves = differs(given->server, before->server) || differs(given->url, before->url) ||
                       differs(given->mode, before->mode) || (given->has_port && given->port != before->port);
    if (moves && keeps_secret && !is_privileged)
        return atl_fail(err, ATL_E_INVALID, given->url != NULL ? "url" : "server",
                        "a new address needs the password, token or secrets again");

    const bool gives_address = given->server != NULL || given->url != NULL;
    entry->origin = NULL;
    /* Only an address from a privileged user lifts the restriction. */
    if (is_privileged ? gives_address : changes_destination(before, entry, entries->arena))
        entry->has_restricted = entry->restricted =
            !is_privileged && (entry->server != NULL || entry->url != NULL);
    return node_check_entry(entries, entry, entries->arena, err);
}

const struct atl_collection node_entry_collection = {.path = "notifications.cfg",
                                                     .table = &atl_msg_notification_v1_Entry,
                                                     .noun = "target or matcher",
                                                     .id_field = "name",
                                                     .deletes_first = true,
                                                     .check = check_change};

void node_hide_secrets(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena)
{
    struct node_pairs pairs = {0};
    entry->password = entry->token = NULL;
    if (node_parse_pairs(entry->secret, entry->n_secret, "secret", arena, &pairs, NULL) != ATL_OK)
        entry->n_secret = 0;
    for (size_t i = 0; i < pairs.count; i++)
        entry->secret[i] = atl_arena_format(arena, "name=%s", pairs.items[i].name);
}

static bool is_login_header(const char *name)
{
    static const char *const words[] = {"auth", "cookie", "key", "passw", "secret", "token"};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcasestr(name, words[i]) != NULL)
            return true;
    return false;
}

void node_mask_passwords(Atoll__Notification__V1__Entry *entry, struct atl_arena *arena)
{
    static const char mask[] = "Kioq"; /* ATL_URL_MASK in base64 */
    struct node_pairs headers = {0};
    entry->url = atl_url_mask_password(entry->url, arena);
    entry->server = atl_url_mask_password(entry->server, arena);
    if (node_parse_pairs(entry->header, entry->n_header, "header", arena, &headers, NULL) != ATL_OK) {
        entry->n_header = 0;
        return;
    }

    for (size_t i = 0; i < headers.count; i++)
        if (is_login_header(headers.items[i].name))
            entry->header[i] = atl_arena_format(arena, "name=%s,value=%s", headers.items[i].name, mask);
}

struct atl_list node_choose_targets(const struct atl_objects *entries,
                                    const Atoll__Notification__V1__Message *message, int64_t local_time,
                                    struct atl_arena *arena)
{
    struct atl_list targets = {0};
    for (size_t i = 0; i < entries->count; i++) {
        const Atoll__Notification__V1__Entry *matcher = (const void *)entries->items[i].message;
        bool matches = true;
        if (strcmp(matcher->type, "matcher") != 0 || matcher->disable ||
            (node_match(matcher, message, local_time, &matches, NULL) == ATL_OK && !matches))
            continue;
        for (size_t k = 0; k < matcher->n_target; k++) {
            const Atoll__Notification__V1__Entry *target = atl_objects_get(entries, matcher->target[k]);
            if (target != NULL && !target->disable)
                atl_list_add(&targets, target->name, arena);
        }
    }
    return targets;
}
