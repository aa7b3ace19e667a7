/*
 * The templates of notifications: {{ NAME }}, {{{ NAME }}} and {{ HELPER NAME [LENGTH] }}.
 * docs/guides/notifications.md lists the names and helpers.
 */
#ifndef NODE_CORE_TEMPLATE_H
#define NODE_CORE_TEMPLATE_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* Where a template's output goes. {{ NAME }} escapes its value for that place. */
enum node_context { NODE_TEXT, NODE_LINE, NODE_JSON, NODE_URL, NODE_FORM };

struct node_pairs {
    size_t count;
    struct {
        const char *name;
        const char *value;
    } items[32];
};

struct node_values {
    const Atoll__Notification__V1__Message *message;
    const struct node_pairs *secrets; /* or NULL */
};

/* The fields that matchers and templates know; NULL-terminated. */
extern const char *const node_field_names[];
/* The values of the field "type"; NULL-terminated. */
extern const char *const node_event_types[];
/* Returns the value of a field, or NULL if the message lacks it. */
const char *node_find_field(const Atoll__Notification__V1__Message *message, const char *name);
/* Returns the body as valid UTF-8. */
char *node_read_body(const Atoll__Notification__V1__Message *message, struct atl_arena *arena);

/* Reads items name=NAME,value=BASE64. A missing value is NULL. Errors: ATL_E_INVALID for the field. */
enum atl_code node_parse_pairs(char *const *items, size_t count, const char *field, struct atl_arena *arena,
                               struct node_pairs *ret_pairs, struct atl_error *err);

/*
 * Fills in a template. Errors: ATL_E_INVALID; they depend only on the template and the names of the secrets.
 */
enum atl_code node_render(const char *template, const struct node_values *values, enum node_context context,
                          struct atl_arena *arena, char **ret_text, struct atl_error *err);

#endif
