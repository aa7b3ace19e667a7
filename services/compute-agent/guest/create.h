/* The last step of a method that creates a guest: reserve the id, then start the task. */
#ifndef COMPUTE_GUEST_CREATE_H
#define COMPUTE_GUEST_CREATE_H

#include "guest/guest.h"
#include "pure/base/buf.h"

constexpr int COMPUTE_GUEST_RESERVE_S = 10; /* deadline of the transaction that reserves an id */

struct atl_bin_entry;

/* The struct is copied. The data that it points to must live as long as the request. */
struct compute_guest_create_options {
    struct compute_agent *compute;
    struct atl_request *request;
    const struct compute_guest_kind *kind;
    uint32_t vmid;
    uint32_t original;        /* the guest whose firewall rules a clone gets; 0: none */
    const char *firewall;     /* the text of its rules; NULL: none */
    const char *pool;         /* NULL: none */
    const char *rule_subject; /* gets rule_role on the guest; see atl_txn_add_guest_rule(). NULL: none */
    const char *rule_role;
    const struct atl_bin_entry *bin_entry; /* is written with the reservation; NULL: none */
    const ProtobufCMessage *spec;          /* task specification */
    Atoll__Bus__V1__Revision **reserved;   /* field of spec that receives the revision of the reservation */
    const char *task_type;                 /* NULL: the create task of the kind */
    uint32_t task_vmid;                    /* the guest that the task is named after, if task_type is set */
    char *const *warnings;                 /* added to a successful answer; NULL-terminated, or NULL */
    bool original_is_template;
    bool revives; /* it restores a backup of the deleted guest that had this id */
    /* Answers the request in place of a TaskRef. May be NULL. */
    void (*answer)(struct atl_request *request, const char *upid, void *user);
    void *user;
};

/*
 * Creates the guest's file from `text`, which must have a lock, starts the create task and answers
 * the request with its UPID. If the task cannot start, deletes the file unless it has changed.
 * Errors in the answer: ATL_E_EXISTS the id is in use; ATL_E_DENIED no such pool, or the id is
 * retired (pure/access/retired.h), or has volumes or backups of others; ATL_E_UNAVAILABLE the search for them
 * failed.
 */
void compute_guest_create(const struct compute_guest_create_options *options, const struct atl_buf *text);

#endif
