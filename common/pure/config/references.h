/*
 * The objects that the files of the tree define, and the references between them. The marks of the protos
 * (marks.h) say which settings are references. Pure; all results live in the arena.
 */
#ifndef ATL_PURE_REFERENCES_H
#define ATL_PURE_REFERENCES_H

#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/config/file_kinds.h" /* IWYU pragma: export */
#include "pure/config/marks.h"      /* IWYU pragma: export */

struct atl_fw_file;

struct atl_object {
    enum atl_object_kind kind;
    const char *name; /* sets, aliases and security groups: in lower case, and "VMID/NAME" for a guest's */
    const char *acl_path; /* the permissions here and below go with the object; may be NULL */
    const char *own_file; /* goes with the object; may be NULL */
};

struct atl_object_list {
    struct atl_object *items;
    size_t count;
    size_t capacity;
};

/* A section, a rule or an entry of a file. */
struct atl_record {
    const char *title; /* "VM 100", "zone lab", "firewall/100.fw:14" */
    const char *place; /* follows a setting in messages: " in snapshot old"; NULL: messages name no setting */
    const struct atl_message *table;
    ProtobufCMessage *message;
    void *source; /* belongs to the reader */
    bool is_changed;
    bool is_removed;
};

struct atl_use {
    struct atl_reference to;
    struct atl_record *by;
};

struct atl_linked_file {
    const char *path;
    const char *node; /* of a file below nodes/, otherwise NULL */
    struct atl_object_list objects;
    struct {
        struct atl_use *items;
        size_t count;
        size_t capacity;
    } uses;

    /* These belong to the reader. */
    const struct atl_file_kind *format;
    struct atl_arena *arena;
    void *content;
    struct {
        struct atl_record **items;
        size_t count;
        size_t capacity;
    } records;
};

/* Returns the row of a file or of its applied copy, or NULL. */
const struct atl_file_kind *atl_link_format_of(const char *path);
/* Returns the kinds that such a file can name, each as the bit 1 << kind. */
uint64_t atl_link_format_names(const struct atl_file_kind *format);
/* Returns the kinds that it can define, in the same form. */
uint64_t atl_link_format_defines(const struct atl_file_kind *format);

/* Returns NULL for a path without a row, and for a file that is not text. */
struct atl_linked_file *atl_linked_file_read(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena);
/* Does the same for a firewall file that is already parsed. */
struct atl_linked_file *atl_linked_file_of_firewall(struct atl_fw_file *firewall, struct atl_arena *arena);

/* Does what the mark asks for when the object goes. Returns false if the name stays. */
bool atl_linked_file_forget(struct atl_linked_file *file, const struct atl_use *use);
/* Replaces the item of a reference. */
void atl_linked_file_rename(struct atl_linked_file *file, const struct atl_use *use, const char *item);
/* Returns whether one of these two has changed the file. */
bool atl_linked_file_is_changed(const struct atl_linked_file *file);
/* Writes the changed file. Call it only once, and never for user.cfg, which acl.h changes. */
void atl_linked_file_write(struct atl_linked_file *file, struct atl_buf *out);

/* Returns "VM 100 (net0)". */
const char *atl_use_describe(const struct atl_use *use, struct atl_arena *arena);

/* The users of one object, for a message. Starts zeroed. */
struct atl_users {
    const char *text; /* "job a, job b and 3 more"; NULL: there are none */
    const char *first;
    const struct atl_record *last;
    size_t count;
};
/* Adds the record of the reference, unless it was also the last one. */
void atl_users_add(struct atl_users *users, const struct atl_use *use, struct atl_arena *arena);
/* Adds the records of a file that name the object. file may be NULL. */
void atl_users_add_file(struct atl_users *users, const struct atl_linked_file *file,
                        enum atl_object_kind kind, const char *name);
/* Fails with ATL_E_STATE if the object has users. */
enum atl_code atl_users_check(const struct atl_users *users, enum atl_object_kind kind, const char *name,
                              struct atl_error *err);

#endif
