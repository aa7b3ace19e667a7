/* The notes and the verification state in the unsigned part of a manifest. */
#ifndef BACKUP_CORE_STORE_MARKS_H
#define BACKUP_CORE_STORE_MARKS_H

#include "backup/format/manifest.h"

/* The texts are borrowed from the manifest and never NULL. */
struct backup_marks {
    const char *notes;
    const char *identity;     /* of the guest, or "" */
    const char *verify_state; /* "ok", "failed" or "" */
    const char *verify_upid;
    int64_t verify_time; /* 0: unknown */
    uint64_t size;       /* of all files */
    bool encrypted;
};

struct backup_marks backup_marks_read(const struct atl_pbs_manifest *manifest);
void backup_marks_set_notes(struct atl_pbs_manifest *manifest, const char *notes);
/* `state` NULL removes the state. */
void backup_marks_set_verified(struct atl_pbs_manifest *manifest, const char *state, const char *upid);

#endif
