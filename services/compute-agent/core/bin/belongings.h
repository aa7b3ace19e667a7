/*
 * The permissions, HA settings and jobs of a guest in the bin. A restore brings each back with the ordinary
 * method, which checks the caller's rights. Pure; results live in the arena.
 */
#ifndef COMPUTE_CORE_BIN_BELONGINGS_H
#define COMPUTE_CORE_BIN_BELONGINGS_H

#include "pure/guest/bin.h"

#define COMPUTE_BIN_HA_RESOURCE "ha-resource"
#define COMPUTE_BIN_REPLICATION "replication"

/* The section files that can name a guest; NULL-terminated. */
extern const char *const compute_bin_files[];

/* Adds the pool, the owners and the permissions to the record. */
void compute_bin_note_accounts(Atoll__Bin__V1__Record *record, const struct atl_acl *acl,
                               struct atl_arena *arena);
/* Adds the sections of one of those files that name the guest. */
void compute_bin_note_sections(Atoll__Bin__V1__Record *record, const char *path, const char *text,
                               struct atl_arena *arena);

/* Returns the file whose present text compute_bin_plan_call() needs, or NULL. */
const char *compute_bin_file_of(const Atoll__Bin__V1__Belonging *belonging);

struct compute_bin_call {
    const char *title;         /* "job nightly" */
    const struct atl_rpc *rpc; /* NULL: there is nothing to do */
    ProtobufCMessage *input;   /* NULL: the settings are not valid any more */
    const char
        *ha_state; /* the call adds the HA resource as ignored; it gets this state once the guest is back */
};
struct compute_bin_call compute_bin_plan_call(const Atoll__Bin__V1__Record *record,
                                              const Atoll__Bin__V1__Belonging *belonging, uint32_t vmid,
                                              const char *present, struct atl_arena *arena);

#endif
