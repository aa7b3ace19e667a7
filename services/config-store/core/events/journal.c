/* The ring of recent entries, and reading it for one subscriber. */
#include "core/events/journal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/events/v1/events.atl.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/upid.h"
#include "pure/codec/json_write.h"

constexpr int EVENT_OVERHEAD_BYTES = 64; /* id and name */

struct entry {
    struct config_entry_scope scope;
    const char *json;
    const char *public_json;
    size_t size_bytes;
    char texts[];
};

struct config_journal {
    struct entry **ring; /* entry N is at N % entries_max */
    size_t entries_max;
    size_t bytes_max;
    size_t bytes;
    uint64_t epoch;
    uint64_t dropped; /* entries up to this number are gone */
    uint64_t newest;
    uint64_t access_changed; /* number of the entry that last changed permissions */
};

const char *config_topic_to_text(enum config_topic topic)
{
    atl_assert(atl_msg_events_v1_Topics.count == CONFIG_TOPICS);
    return atl_msg_events_v1_Topics.fields[topic].name;
}

const char *config_topic_event(enum config_topic topic)
{
    return topic <= CONFIG_TOPIC_POOL ? "resource" : config_topic_to_text(topic);
}

/* --- writing --- */

struct config_journal *config_journal_new(uint64_t epoch, size_t entries_max, size_t bytes_max)
{
    struct config_journal *journal = atl_new0(struct config_journal);
    *journal = (struct config_journal){.ring = atl_alloc0(entries_max * sizeof(struct entry *)),
                                       .entries_max = entries_max,
                                       .bytes_max = bytes_max,
                                       .epoch = epoch};
    return journal;
}

static void drop_oldest(struct config_journal *journal)
{
    struct entry *entry = journal->ring[++journal->dropped % journal->entries_max];
    journal->bytes -= entry->size_bytes;
    free(entry);
}

void config_journal_free(struct config_journal **pointer)
{
    struct config_journal *journal = ATL_STEAL(*pointer);
    if (journal == NULL)
        return;
    while (journal->dropped < journal->newest)
        drop_oldest(journal);
    free(journal->ring);
    free(journal);
}

static size_t text_size(const char *text)
{
    return text != NULL ? strlen(text) + 1 : 0;
}

static const char *append_text(char **end, const char *text)
{
    if (text == NULL)
        return NULL;
    const char *copy = *end;
    *end = stpcpy(*end, text) + 1;
    return copy;
}

void config_journal_add(struct config_journal *journal, const struct config_entry_scope *scope,
                        const char *json, const char *public_json)
{
    size_t size = sizeof(struct entry) + text_size(scope->node) + text_size(scope->acl_path) +
                  text_size(scope->owner) + text_size(json) + text_size(public_json);
    while (journal->dropped < journal->newest &&
           (journal->newest - journal->dropped == journal->entries_max ||
            journal->bytes + size > journal->bytes_max))
        drop_oldest(journal);
    struct entry *entry = atl_alloc0(size);
    char *end = entry->texts;
    entry->scope = *scope;
    entry->scope.node = append_text(&end, scope->node);
    entry->scope.acl_path = append_text(&end, scope->acl_path);
    entry->scope.owner = append_text(&end, scope->owner);
    entry->json = append_text(&end, json);
    entry->public_json = append_text(&end, public_json);
    entry->size_bytes = size;
    journal->bytes += size;
    journal->ring[++journal->newest % journal->entries_max] = entry;
}

void config_journal_mark_access(struct config_journal *journal)
{
    journal->access_changed = journal->newest;
}

void config_journal_expect_access(struct config_journal *journal)
{
    journal->access_changed = journal->newest + 1;
}

uint64_t config_journal_newest(const struct config_journal *journal)
{
    return journal->newest;
}

/* --- cursors --- */

static bool read_number(const char **at, int base, char end, uint64_t *ret_number)
{
    size_t digits = strspn(*at, base == 16 ? "0123456789abcdef" : "0123456789");
    if (digits == 0 || digits > 16 || (*at)[digits] != end)
        return false;
    *ret_number = strtoull(*at, NULL, base);
    *at += digits + 1;
    return true;
}

bool config_cursor_from_text(const char *text, struct config_cursor *ret_cursor)
{
    struct config_cursor cursor = {0};
    if (!read_number(&text, 16, '.', &cursor.epoch))
        return false;
    if (!read_number(&text, 10, '\0', &cursor.number) &&
        !(read_number(&text, 10, '.', &cursor.number) && read_number(&text, 16, '\0', &cursor.access)))
        return false;
    *ret_cursor = cursor;
    return true;
}

char *config_cursor_to_text(const struct config_cursor *cursor, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIx64 ".%" PRIu64 ".%" PRIx64, cursor->epoch, cursor->number,
                            cursor->access);
}

/* --- permissions --- */

/* Returns 0 if the path only inherits, so that the rules of other users do not count. */
static uint64_t hash_path(struct atl_subject *subject, const char *path)
{
    char parent[ATL_ACL_PATH_MAX + 1];
    (void)atl_copy(parent, sizeof parent, path); /* valid paths fit */
    char *slash = strrchr(parent, '/');
    if (slash != NULL)
        slash[slash == parent ? 1 : 0] = '\0';
    atl_privs inherited = strcmp(path, "/") == 0 ? 0 : atl_subject_granted(subject, parent).propagate;
    const struct atl_granted granted = atl_subject_granted(subject, path);
    if (granted.privs == inherited && granted.propagate == inherited)
        return 0;
    char privileges[40];
    (void)snprintf(privileges, sizeof privileges, " %" PRIx64 " %" PRIx64, (uint64_t)granted.privs,
                   (uint64_t)granted.propagate);
    return atl_fnv64_text(atl_fnv64_text(ATL_FNV64_INIT, path), privileges);
}

static uint64_t hash_members(struct atl_subject *subject, const char *folder, const struct atl_list *members)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < members->count; i++) {
        char path[ATL_ACL_PATH_MAX];
        (void)snprintf(path, sizeof path, "%.16s/%.200s", folder, members->items[i]);
        sum += hash_path(subject, path);
    }
    return sum;
}

static uint64_t hash_access(struct atl_subject *subject)
{
    if (subject == NULL)
        return 0;
    const struct atl_acl *acl = subject->acl;
    uint64_t sum = hash_path(subject, "/");
    const char *previous = "/";
    for (size_t i = 0; i < acl->rule_count; i++) {
        if (strcmp(acl->rules[i].path, previous) != 0)
            sum += hash_path(subject, acl->rules[i].path);
        previous = acl->rules[i].path;
    }
    for (size_t i = 0; i < acl->pool_count; i++)
        sum += hash_members(subject, "/vms", &acl->pools[i].guests) +
               hash_members(subject, "/storage", &acl->pools[i].storages);
    size_t seat_count = 0;
    const struct atl_seat *seats = atl_acl_seats_of(acl, subject->user, &seat_count);
    for (size_t i = 0; i < seat_count; i++)
        sum += hash_path(subject, seats[i].path);
    return (sum ^ (sum >> 32)) & UINT32_MAX;
}

/* --- reading --- */

struct config_cursor config_journal_end(const struct config_journal *journal, struct atl_subject *subject)
{
    return (struct config_cursor){
        .epoch = journal->epoch, .number = journal->newest, .access = hash_access(subject)};
}

static bool passes_filter(const struct config_reader *reader, const struct config_entry_scope *scope)
{
    if (reader->topics != 0 && (reader->topics & (1U << scope->topic)) == 0)
        return false;
    if (reader->node != NULL && (scope->node == NULL || strcmp(scope->node, reader->node) != 0))
        return false;
    return reader->vmid_count == 0 || bsearch(&scope->vmid, reader->vmids, reader->vmid_count,
                                              sizeof(uint32_t), atl_compare_uint32) != NULL;
}

/* Returns the JSON that the reader gets of an entry, or NULL. */
static const char *select_json(const struct config_reader *reader, const struct entry *entry)
{
    struct atl_subject *subject = reader->subject;
    const struct config_entry_scope *scope = &entry->scope;
    if (!passes_filter(reader, scope))
        return NULL;
    if (subject == NULL || atl_subject_may(subject, scope->acl_path, scope->any, 0))
        return entry->json;
    if (scope->owner != NULL && atl_upid_owned_by(scope->owner, subject->token ?: subject->user))
        return entry->json;
    return entry->public_json;
}

static void add_event(struct config_event_list *list, const struct config_event *event,
                      struct atl_arena *arena)
{
    ATL_PUSH(arena, list, *event);
}

/* Returns the reason for a reset and corrects the cursor, or returns NULL. */
static const char *check_cursor(const struct config_journal *journal, struct atl_subject *subject,
                                struct config_cursor *cursor)
{
    bool is_foreign = cursor->epoch != journal->epoch || cursor->number > journal->newest;
    if (is_foreign || cursor->number < journal->dropped) {
        *cursor = config_journal_end(journal, subject);
        return is_foreign ? "restart" : "overflow";
    }
    if (cursor->number >= journal->access_changed)
        return NULL;
    uint64_t before = cursor->access;
    cursor->access = hash_access(subject);
    return cursor->access != before ? "permissions" : NULL;
}

static void close_event(struct config_event_list *list, struct config_event *event, struct atl_buf *data,
                        struct atl_arena *arena)
{
    if (data->length == 0)
        return;
    atl_buf_char(data, ']');
    event->data = atl_arena_strndup(arena, data->data, data->length);
    add_event(list, event, arena);
    atl_buf_reset(data);
}

struct config_event_list config_journal_read(const struct config_journal *journal,
                                             const struct config_reader *reader, struct config_cursor *cursor,
                                             struct atl_arena *arena)
{
    struct config_event_list list = {0};
    const char *reason = check_cursor(journal, reader->subject, cursor);
    if (reason != NULL) {
        const char *text = atl_json_format(arena, "[{'reason':'%s'}]", reason);
        add_event(&list, &(struct config_event){.cursor = *cursor, .name = "reset", .data = text}, arena);
    }
    ATL_BUF_AT_EXIT struct atl_buf data = {0};
    struct config_event event = {.name = ""};
    for (size_t bytes = 0; cursor->number < journal->newest && bytes < reader->bytes_max;) {
        const struct entry *entry = journal->ring[++cursor->number % journal->entries_max];
        const char *json = select_json(reader, entry);
        if (json == NULL)
            continue;
        enum config_topic topic = entry->scope.topic;
        const char *name = reader->by_topic ? config_topic_to_text(topic) : config_topic_event(topic);
        if (strcmp(name, event.name) != 0) {
            close_event(&list, &event, &data, arena);
            bytes += EVENT_OVERHEAD_BYTES;
        }
        event = (struct config_event){.cursor = *cursor, .name = name};
        atl_buf_char(&data, data.length == 0 ? '[' : ',');
        atl_buf_text(&data, json);
        bytes += strlen(json) + 1;
    }
    close_event(&list, &event, &data, arena);
    return list;
}
