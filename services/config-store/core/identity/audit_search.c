/* Filters and merges entries of the audit log. */
#include "core/identity/audit_search.h"

#include <string.h>

#include "atoll/access/v1/audit.msg.h"
#include "pure/codec/codec.h"

constexpr int LIMIT_DEFAULT = 100;

static size_t limit_of(const struct config_audit_search *search)
{
    return search->query->has_limit ? search->query->limit : LIMIT_DEFAULT;
}

void config_audit_search_add(struct config_audit_search *search,
                             Atoll__Access__V1__AuditEntry *const *entries, size_t count)
{
    size_t total = search->count + count < limit_of(search) ? search->count + count : limit_of(search);
    Atoll__Access__V1__AuditEntry **merged =
        atl_arena_array(search->arena, Atoll__Access__V1__AuditEntry *, total + 1);
    for (size_t own = 0, added = 0; own + added < total;) {
        size_t at = own + added;
        bool takes_own =
            added == count || (own < search->count && search->entries[own]->time >= entries[added]->time);
        merged[at] = takes_own ? search->entries[own++] : entries[added++];
    }
    search->entries = merged;
    search->count = total;
}

static bool has_text(const Atoll__Access__V1__AuditEntry *entry, const char *text)
{
    const char *const fields[] = {entry->node,   entry->user,    entry->address, entry->via,
                                  entry->action, entry->details, entry->result};
    for (size_t i = 0; i < ATL_COUNT(fields); i++)
        if (fields[i] != NULL && strcasestr(fields[i], text) != NULL)
            return true;
    return false;
}

static bool is_of_user(const char *name, const char *user)
{
    size_t length = strlen(user);
    return name != NULL && strncmp(name, user, length) == 0 && (name[length] == '\0' || name[length] == '!');
}

static bool matches(const Atoll__Access__V1__AuditEntry *entry, const Atoll__Access__V1__AuditQuery *query)
{
    return entry->has_time && entry->time >= query->since &&
           (!query->has_until || entry->time <= query->until) &&
           (query->user == NULL || is_of_user(entry->user, query->user)) &&
           (query->search == NULL || has_text(entry, query->search));
}

/* Returns NULL for a damaged line. */
static Atoll__Access__V1__AuditEntry *read_line(const char *line, size_t length, struct atl_arena *arena)
{
    ProtobufCMessage *message = NULL;
    return atl_json_decode(&atl_msg_access_v1_AuditEntry, line, length, arena, &message, NULL) == ATL_OK
               ? (void *)message
               : NULL;
}

void config_audit_search_text(struct config_audit_search *search, const char *text, size_t size)
{
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    Atoll__Access__V1__AuditEntry **found =
        atl_arena_array(search->arena, Atoll__Access__V1__AuditEntry *, limit_of(search));
    size_t count = 0;
    while (size > 0 && count < limit_of(search)) {
        const char *before = memrchr(text, '\n', size);
        const char *line = before != NULL ? before + 1 : text;
        size_t length = size - (size_t)(line - text);
        size = before != NULL ? (size_t)(before - text) : 0;
        atl_arena_reset(&scratch);
        const Atoll__Access__V1__AuditEntry *entry = length > 0 ? read_line(line, length, &scratch) : NULL;
        if (entry != NULL && matches(entry, search->query))
            found[count++] = read_line(line, length, search->arena);
    }
    config_audit_search_add(search, found, count);
}
