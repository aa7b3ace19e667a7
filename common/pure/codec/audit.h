/* Describes a request for the audit log, without its secrets and its free text. */
#ifndef ATL_PURE_AUDIT_H
#define ATL_PURE_AUDIT_H

#include "atoll/access/v1/audit.pb-c.h"
#include "pure/base/arena.h"
#include "pure/codec/contract.h"

struct atl_audited {
    const struct atl_rpc *rpc;     /* NULL if no method matched */
    const ProtobufCMessage *input; /* NULL if it was not decoded */
    const char *action;            /* NULL: the verb and the path of the method, or else its name */
    const char *user;
    const char *address;
    const char *result;
};

/* Returns a valid entry in the arena. Long texts are cut, and control characters become '?'. */
Atoll__Access__V1__AuditEntry *atl_audit_entry(const struct atl_audited *request, struct atl_arena *arena);

#endif
