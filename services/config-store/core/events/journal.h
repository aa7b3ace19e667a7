/*
 * The journal: the recent entries of all topics, numbered from 1. It keeps no state per subscriber. Each
 * reader brings its own position, and gets the entries that its filter and its current permissions allow.
 */
#ifndef CONFIG_CORE_EVENTS_JOURNAL_H
#define CONFIG_CORE_EVENTS_JOURNAL_H

#include "pure/access/acl.h"

enum config_topic { /* in the order of atoll.events.v1.Topics */
                    CONFIG_TOPIC_GUEST,
                    CONFIG_TOPIC_NODE,
                    CONFIG_TOPIC_STORAGE,
                    CONFIG_TOPIC_POOL,
                    CONFIG_TOPIC_TASK,
                    CONFIG_TOPIC_CONFIG,
                    CONFIG_TOPIC_HA,
                    CONFIG_TOPIC_SERVICE,
                    CONFIG_TOPICS,
};

const char *config_topic_to_text(enum config_topic topic);
/* Returns the name of the topic's server-sent event. The rows of /cluster/resources share "resource". */
const char *config_topic_event(enum config_topic topic);

/* The subject of an entry, for filters and permissions. */
struct config_entry_scope {
    enum config_topic topic;
    uint32_t vmid;        /* 0: none */
    const char *node;     /* NULL: none */
    const char *acl_path; /* a reader needs one of the privileges on this path */
    atl_privs any;
    const char *owner; /* of a task, who needs no privilege; otherwise NULL */
};

struct config_journal;

/* epoch identifies this journal in event ids. The oldest entries give way at either limit. */
struct config_journal *config_journal_new(uint64_t epoch, size_t entries_max, size_t bytes_max);
void config_journal_free(struct config_journal **journal);

/* Copies a JSON object. Readers without the privilege get public_json, or nothing if that is NULL. */
void config_journal_add(struct config_journal *journal, const struct config_entry_scope *scope,
                        const char *json, const char *public_json);
/* Records that permissions may have changed. Call it after adding the entry of that change. */
void config_journal_mark_access(struct config_journal *journal);
/* The same for a change that has no entry of its own. */
void config_journal_expect_access(struct config_journal *journal);
/* Returns the number of the newest entry, or 0. */
uint64_t config_journal_newest(const struct config_journal *journal);

/* A reader's position. Its text is the id of an event. */
struct config_cursor {
    uint64_t epoch;
    uint64_t number; /* the last entry that was read or skipped */
    uint64_t access; /* hash of the reader's permissions */
};

bool config_cursor_from_text(const char *text, struct config_cursor *ret_cursor);
char *config_cursor_to_text(const struct config_cursor *cursor, struct atl_arena *arena);

struct config_reader {
    struct atl_subject *subject; /* NULL: may see everything */
    uint32_t topics;             /* one bit for each topic; 0: all */
    const char *node;            /* NULL: all */
    const uint32_t *vmids;       /* ascending */
    size_t vmid_count;           /* 0: all */
    size_t bytes_max;            /* a read stops after the entry that reaches this size */
    bool by_topic;               /* names the events after their topics */
};

struct config_event {
    struct config_cursor cursor; /* the position after this event */
    const char *name;
    const char *data; /* a JSON list, on one line */
};

struct config_event_list {
    struct config_event *items;
    size_t count;
    size_t capacity;
};

/* Returns the position after the newest entry. */
struct config_cursor config_journal_end(const struct config_journal *journal, struct atl_subject *subject);

/*
 * Returns the events after the cursor, in the arena, and advances the cursor. Consecutive entries of one name
 * form one event. The event "reset" marks lost entries, another journal, or changed permissions.
 */
struct config_event_list config_journal_read(const struct config_journal *journal,
                                             const struct config_reader *reader, struct config_cursor *cursor,
                                             struct atl_arena *arena);

#endif
