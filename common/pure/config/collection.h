/*
 * Objects in a section file, such as metric servers or HA groups: reads, finds, shows, adds, changes and
 * removes them. Pure; all results live in the arena. tree/collection.h serves and commits them.
 */
#ifndef ATL_PURE_COLLECTION_H
#define ATL_PURE_COLLECTION_H

#include "pure/access/acl.h"
#include "pure/codec/codec.h"
#include "pure/formats/digest.h"
#include "pure/formats/warnings.h"

struct atl_objects;
struct atl_change;
struct atl_request;

/* Describes one kind of object. Only the first three members are required. */
struct atl_collection {
    const char *path;                /* of the file in the tree */
    const struct atl_message *table; /* of a section; it has the field "type" and the id field */
    const char *noun;                /* in messages: "metric server" */

    const char *id_field;     /* default: "id" */
    const char *id_parameter; /* the id in requests and answers; default: id_field */
    const char *type;         /* of all its objects; sections of other types are kept, and block their ids */
    const char *builtin;      /* id and type of an object that always exists */
    const char *required;     /* the settings that `delete` must not name, separated by blanks */
    const char *ignored;      /* names in `delete` that have no effect */
    size_t count_max;
    bool has_typed_ids;       /* the section "vm: 100" has the id "vm:100" */
    bool deletes_first;       /* a request may delete a setting and set it again; otherwise that is refused */
    bool drops_empty;         /* an empty value removes its setting */
    bool refuses_line_breaks; /* otherwise the file gets them as %0A */

    /* Released wordings, which clients may match. */
    const char *absent; /* before the id: "no such group" */
    const char *exists; /* after the id: "already defined" */

    /* A parameter that is stored in a file of its own, and is never shown. */
    struct {
        const char *parameter;
        char *(*path)(const char *id, struct atl_arena *arena);
        bool ends_line; /* the file has a line break after the secret */
    } secret;
    /* Returns the path of a file that is removed with the object. */
    char *(*state_path)(const char *id, struct atl_arena *arena);

    /* False for a faulty section. Requests can only remove it. */
    bool (*is_usable)(const struct atl_section *section);
    /* Checks a new or changed object, which `objects` already has. It may complete change->after. */
    enum atl_code (*check)(struct atl_objects *objects, struct atl_change *change, struct atl_error *err);
};

/* The content of the file. A change replaces the array, so an earlier copy of the struct keeps its content.
 */
struct atl_objects {
    const struct atl_collection *collection;
    struct atl_arena *arena;
    struct atl_warnings *warnings; /* gets the faulty lines; may be NULL */

    struct atl_section *items; /* in the order of the file; each message has its inlined messages */
    size_t count;
    const char *stray_lines; /* belong to no section, and are written back first; may be NULL */
    bool is_unreadable;      /* the file must not be written back */
    char digest[ATL_DIGEST_SIZE];
};

/*
 * Parses the file. Set the first three members before. bytes may be NULL if size is 0.
 * Fails with ATL_E_STATE if the file is not text. `objects` is then empty, and refuses changes.
 */
enum atl_code atl_objects_read(struct atl_objects *objects, const char *bytes, size_t size,
                               struct atl_error *err);
/* Repeats the failure of atl_objects_read(). */
enum atl_code atl_objects_check_readable(const struct atl_objects *objects, struct atl_error *err);
void atl_objects_write(const struct atl_objects *objects, struct atl_buf *out);

/* Returns the first section with this id, even a faulty one or one of another type; or NULL. */
struct atl_section *atl_objects_find(const struct atl_objects *objects, const char *id);
/* Returns the message of that section, or NULL. */
void *atl_objects_get(const struct atl_objects *objects, const char *id);
/* Finds a usable object of the collection's type. Errors: ATL_E_ABSENT. */
enum atl_code atl_objects_require(const struct atl_objects *objects, const char *id,
                                  struct atl_section **ret_section, struct atl_error *err);

/* These three check nothing. They take sections of the current array. */
struct atl_section *atl_objects_add(struct atl_objects *objects, const char *type, const char *id);
struct atl_section *atl_objects_replace(struct atl_objects *objects, const struct atl_section *section,
                                        ProtobufCMessage *message);
void atl_objects_remove(struct atl_objects *objects, const struct atl_section *section);

/* --- requests --- */

/* One request that adds (ATL_POST), changes (ATL_PUT) or removes (ATL_DELETE) an object. */
struct atl_change {
    enum atl_verb verb;
    const struct atl_message *table; /* of the input */
    const ProtobufCMessage *input;
    const char *id;   /* NULL: the input has it */
    const char *type; /* of a new object; NULL: the collection or the input has it, or there is only one */

    /* Only hooks use these. */
    struct atl_request *request;
    struct atl_errors *errors;
    void *user;

    /* The results. */
    const void *before;          /* the object's message; NULL for a new one */
    const void *given;           /* a message of the same type, with only the settings of the input */
    void *after;                 /* NULL after a removal */
    struct atl_section *section; /* has `after` */
    const char *secret;          /* NULL: it stays; "": it is removed */
};

/*
 * Applies the request: checks `digest`, removes the settings in `delete`, and sets the parameters that are
 * settings of the file. After a failure, `objects` is unchanged.
 * Errors: ATL_E_EXISTS; ATL_E_ABSENT; ATL_E_CONFLICT another digest; ATL_E_INVALID, with the parameter;
 * ATL_E_LIMIT; ATL_E_STATE the file is not text; those of the hooks.
 */
enum atl_code atl_objects_change(struct atl_objects *objects, struct atl_change *change,
                                 struct atl_error *err);

/* The files that a commit writes. */
struct atl_writes {
    struct atl_write {
        const char *path;
        const char *bytes; /* NULL: remove the file if it exists */
        size_t size;
    } items[3];
    size_t count;
};
/* Lists the section file, and the secret and the state that the change affects. change may be NULL. */
struct atl_writes atl_objects_list_writes(const struct atl_objects *objects, const struct atl_change *change);

/* One request that lists objects or shows one. */
struct atl_query {
    const struct atl_rpc *rpc; /* its output tells which */
    const ProtobufCMessage *input;
    /* Completes a row, or returns false to hide the object. May be NULL. */
    bool (*fill_row)(const struct atl_query *query, const char *id, void *row);
    struct atl_request *request; /* these two are for fill_row */
    void *user;
};
/*
 * Builds the answer. A row has the object's settings, id and digest, as far as its message has such fields.
 * The parameter `type` filters a list. Errors: ATL_E_ABSENT.
 */
enum atl_code atl_objects_show(const struct atl_objects *objects, const struct atl_query *query,
                               ProtobufCMessage **ret_output, struct atl_error *err);

/* --- parts for settings that are stored in another form --- */

/* The facts about one name in `delete`. */
struct atl_deletion {
    const char *name;
    bool is_known;
    bool is_required;
    bool is_set; /* by the same request */
};
/* Fails with ATL_E_INVALID unless the setting can be deleted. */
enum atl_code atl_deletion_check(struct atl_deletion deletion, struct atl_error *err);

/* Makes a message of another type from the parameters that both have. Returns NULL if they do not fit. */
void *atl_message_convert(const struct atl_message *from_table, const ProtobufCMessage *from,
                          const struct atl_message *table, struct atl_arena *arena);

#endif
