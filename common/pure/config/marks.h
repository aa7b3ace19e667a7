/*
 * The fields that name other objects, as the option `refers` marks them in the protos. This file finds and
 * changes such references in one message; references.h does so in the files of the tree.
 */
#ifndef ATL_PURE_MARKS_H
#define ATL_PURE_MARKS_H

#include "pure/base/arena.h"
#include "pure/codec/contract.h"

enum atl_object_kind { /* as Reference.Object in options.proto */
                       ATL_OBJECT_STORAGE,
                       ATL_OBJECT_NODE,
                       ATL_OBJECT_GUEST,
                       ATL_OBJECT_POOL,
                       ATL_OBJECT_USER,
                       ATL_OBJECT_TOKEN,
                       ATL_OBJECT_GROUP,
                       ATL_OBJECT_ROLE,
                       ATL_OBJECT_REALM,
                       ATL_OBJECT_BRIDGE,
                       ATL_OBJECT_VNET,
                       ATL_OBJECT_ZONE,
                       ATL_OBJECT_CONTROLLER,
                       ATL_OBJECT_FABRIC,
                       ATL_OBJECT_PREFIX_LIST,
                       ATL_OBJECT_ROUTE_MAP,
                       ATL_OBJECT_IPAM,
                       ATL_OBJECT_DNS_SERVER,
                       ATL_OBJECT_SET,
                       ATL_OBJECT_ALIAS,
                       ATL_OBJECT_SECURITY_GROUP,
                       ATL_OBJECT_HA_GROUP,
                       ATL_OBJECT_HA_RESOURCE,
                       ATL_OBJECT_PCI_MAPPING,
                       ATL_OBJECT_USB_MAPPING,
                       ATL_OBJECT_DIR_MAPPING,
                       ATL_OBJECT_CPU_MODEL,
                       ATL_OBJECT_TARGET,
                       ATL_OBJECT_JOB,
                       ATL_OBJECT_ACME_ACCOUNT,
                       ATL_OBJECT_ACME_PLUGIN,
                       ATL_OBJECT_SITE,
                       ATL_OBJECT_FLEET, /* only permissions name it */
                       ATL_OBJECT_NONE,  /* nothing can name the object */
};

enum atl_on_removal { /* as Reference.OnRemoval */
                      ATL_ON_REMOVAL_REFUSE,
                      ATL_ON_REMOVAL_CLEAR,
                      ATL_ON_REMOVAL_REMOVE,
                      ATL_ON_REMOVAL_SHORTEN,
                      ATL_ON_REMOVAL_KEEP,
};

/* See Reference in options.proto. Each text may be NULL. */
struct atl_mark {
    const struct atl_message *message;
    uint32_t position; /* in message->fields */
    enum atl_object_kind kind;
    enum atl_on_removal on_removal;
    bool is_list;
    bool is_unchecked;
    const char *pattern;
    struct atl_mark_pair {
        const char *field;
        const char *text;
    } when, sets;
};
/* Generated. The entry after the last one has no message. */
extern const struct atl_mark atl_marks[];

/* Returns the word for messages: "storage". */
const char *atl_object_noun(enum atl_object_kind kind);
/* True if the object exists without an entry in any file, as the user root@pam does. */
bool atl_object_is_builtin(enum atl_object_kind kind, const char *name);

struct atl_reference {
    const struct atl_mark *mark;
    const char *name;         /* of the object */
    const char *item;         /* the part of the value that has the name: "local:iso/a.iso" */
    const char *setting;      /* the outermost key: "net0" */
    ProtobufCMessage *holder; /* has the marked field */
};

struct atl_references {
    struct atl_reference *items;
    size_t count;
    size_t capacity;
};

/* Returns the references of a message and of the messages inside it. They live in the arena. */
struct atl_references atl_references_find(const struct atl_message *table, ProtobufCMessage *message,
                                          struct atl_arena *arena);
/* Returns the kinds that such a message can name, each as the bit 1 << kind. */
uint64_t atl_references_kinds(const struct atl_message *table);

/* True if the field has no other item. */
bool atl_reference_is_last(const struct atl_reference *reference, struct atl_arena *arena);
/* Replaces the item in its field. NULL removes it, and with the last item the field. */
void atl_reference_replace(const struct atl_reference *reference, const char *item, struct atl_arena *arena);

#endif
