/*
 * A configuration file as entries with lines, whatever its format is. If the codec knows the file, the lines
 * have its standard spelling. Unknown lines are kept. Everything lives in the arena.
 */
#ifndef CONFIG_CORE_IMPORT_DOCUMENT_H
#define CONFIG_CORE_IMPORT_DOCUMENT_H

#include "core/tree/tree.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/formats/warnings.h"

/* The limit of the largest file in the tree. A larger document is unreadable and empty. */
constexpr int CONFIG_DOC_BYTES_MAX = CONFIG_ACCOUNT_BYTES_MAX;

struct config_doc;

struct config_doc_line {
    const char *key; /* in lower case; "" for a comment */
    const char *value;
    const char *text;
};

struct config_entry {
    const struct config_doc *doc;
    const char *header; /* NULL: the lines before the first header */
    const char *type;
    const char *id;
    uint32_t number;     /* of the header's line; 0: none */
    uint32_t end_number; /* of the last line */
    struct config_doc_line *lines;
    size_t count;
    size_t capacity;
};

struct config_doc {
    const char *path;
    const struct config_doc_kind *kind;
    struct atl_arena *arena;
    struct config_entry **entries; /* a guest's file has at least one; a removed entry is NULL */
    size_t count;
    size_t capacity;
    struct atl_map by_id; /* the first entry of each id */
    char **original;      /* the lines as they were read, from index 1 */
    uint32_t original_count;
    bool is_unreadable;
    bool is_changed; /* for the caller */
};

/* True if `word` is one of the words, which single spaces separate. */
bool config_words_have(const char *words, const char *word);
/* True if the key is one of the words, with a number after it. */
bool config_words_have_slot(const char *words, const char *key);

struct config_doc *config_doc_read(const char *path, const void *bytes, size_t size, struct atl_arena *arena);
/* A missing file gives an empty document. */
struct config_doc *config_doc_load(const struct config_tree *tree, const char *path, struct atl_arena *arena);
/* True for a file with `key: value` lines, such as a guest's. */
bool config_doc_has_keys(const struct config_doc *doc);
char *config_doc_write(const struct config_doc *doc);
/* Reports the lines that Atoll does not understand or does not implement. */
void config_doc_check(const struct config_doc *doc, const void *bytes, size_t size,
                      struct atl_warnings *warnings);

struct config_entry *config_doc_find(const struct config_doc *doc, const char *id);
/* Borrows the entry, which may belong to another document of this kind. */
void config_doc_add(struct config_doc *doc, struct config_entry *entry);

/* `entry` may be NULL in these three functions. */
const char *config_entry_get(const struct config_entry *entry, const char *key);
bool config_entry_is_on(const struct config_entry *entry, const char *key);
/* Returns the line of the key in the original file, or else that of the header. */
uint32_t config_entry_number(const struct config_entry *entry, const char *key);

/* Replaces all lines of the key by one. NULL removes them. */
void config_entry_set(struct config_entry *entry, const char *key, const char *value);
void config_entry_change(const struct config_entry *entry, struct config_doc_line *line, const char *value);
void config_entry_add(struct config_entry *entry, const char *text);
void config_entry_rename(struct config_entry *entry, const char *id);
struct config_entry *config_entry_copy(const struct config_entry *entry);
/* Comments do not count, and the order counts only in the firewall. */
bool config_entry_same(const struct config_entry *one, const struct config_entry *other);

/*
 * Returns a part of a property string, or NULL. `keys` are its names, separated by spaces; the name "*"
 * stands for a part without a key. `text` may be NULL.
 */
const char *config_property_get(const char *text, const char *keys, struct atl_arena *arena);
/* Returns the text with another value for that part, which must exist. */
const char *config_property_replace(const char *text, const char *keys, const char *value,
                                    struct atl_arena *arena);

#endif
