/* The lists of a site, as the view keeps them. What a site answers is outside input. */
#ifndef SITE_CORE_ROWS_H
#define SITE_CORE_ROWS_H

#include "pure/base/map.h"
#include "pure/codec/contract.h"
#include "pure/formats/json_read.h"

enum site_list { SITE_RESOURCES, SITE_TASKS, SITE_WARNINGS, SITE_UPDATES, SITE_LISTS };

/* The texts are never NULL. */
struct site_row {
    enum site_list list;
    const char *type;
    const char *node;
    const char *pool;
    const char *storage;
    const char *upid;
    const char *identity; /* of a guest of Atoll */
    uint32_t vmid;
    bool is_running;

    const char *words;           /* for the search, in lower case */
    ProtobufCBinaryData packed;  /* the list's message for one row */
    ProtobufCBinaryData reduced; /* of a node: the same without its figures */
};

/* It never changes, so one thread can make it and another read it. */
struct site_rows {
    struct atl_arena arena;
    struct site_row *items;
    size_t count;
    struct atl_map guests; /* rows by the guest's id */
    atl_ns asked_at;       /* when its request began, by the monotonic clock */
    const char *answer;    /* the list as an answer of the API */
};

/* Leaves out the entries that do not fit the contract. array may be NULL. */
struct site_rows *site_rows_new(const char *site, enum site_list list, json_object *array);
void site_rows_free(struct site_rows **rows);

/* Reads the first group of members. They borrow from the entry. */
struct site_row site_row_describe(enum site_list list, json_object *entry);
/* type is the parameter of a list, or NULL. */
bool site_row_has_type(const struct site_row *row, const char *type);
/* Returns a new entry with the name and the state of a node. */
json_object *site_row_reduce(json_object *entry);

/* Applies the entries of an event. Returns false if a resource came or went, so that the list must be read
 * again. */
bool site_rows_apply(json_object *resources, json_object *changes);

#endif
