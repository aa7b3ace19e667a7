/* Tags of guests. */
#ifndef ATL_PURE_TAGS_H
#define ATL_PURE_TAGS_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/*
 * Returns the tags in lower case, sorted, each once, separated by ';'. Returns NULL for NULL.
 * style is the value of tag-style in datacenter.cfg, or NULL: `case-sensitive=1` keeps capitals, and
 * `ordering=config` keeps the order.
 */
char *atl_tags_normalize(const char *tags, const char *style, struct atl_arena *arena);

/* The following lists are separated by semicolons, commas or blanks, and may be NULL. Case does not count. */
bool atl_tags_have(const char *tags, const char *tag);
/* Returns the tags that only one of the lists has. */
char *atl_tags_changed(const char *before, const char *after, struct atl_arena *arena);

enum atl_tag_access { ATL_TAGS_FREE, ATL_TAGS_EXISTING, ATL_TAGS_LIST, ATL_TAGS_NONE };

/* Which tags a user without Sys.Modify on / may set and remove. All zero: any. */
struct atl_tag_policy {
    enum atl_tag_access access;
    const char *listed;     /* user-allow-list */
    const char *registered; /* registered-tags; they count more than `access` */
};

/* Reads the text of datacenter.cfg. A faulty user-tag-access allows no tag. */
struct atl_tag_policy atl_tag_policy_read(const char *text, size_t size, struct atl_arena *arena);
/* Checks a value of user-tag-access, and adds its faults to errors. */
void atl_tag_access_check(const char *value, struct atl_arena *arena, struct atl_errors *errors);
/* exists: a guest that the user may see has the tag. */
bool atl_tag_policy_allows(const struct atl_tag_policy *policy, const char *tag, bool exists);

#endif
