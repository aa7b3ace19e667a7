/* Searches the lines of the audit log. */
#ifndef CONFIG_CORE_IDENTITY_AUDIT_SEARCH_H
#define CONFIG_CORE_IDENTITY_AUDIT_SEARCH_H

#include "atoll/access/v1/audit.pb-c.h"
#include "pure/base/arena.h"

/* Start with the first two members. */
struct config_audit_search {
    const Atoll__Access__V1__AuditQuery *query;
    struct atl_arena *arena;
    Atoll__Access__V1__AuditEntry **entries; /* newest first, at most the query's limit */
    size_t count;
};

/* Adds the matching lines of a file. Skips lines that are damaged. */
void config_audit_search_text(struct config_audit_search *search, const char *text, size_t size);
/* Adds entries that are in order, and borrows them. Within one second, those added earlier stay first. */
void config_audit_search_add(struct config_audit_search *search,
                             Atoll__Access__V1__AuditEntry *const *entries, size_t count);

#endif
