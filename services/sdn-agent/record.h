/*
 * Records the network objects that the agent created, in small files in RUN/sdn-agent. A reboot removes both
 * files and objects. Each object is recorded before it is created, so that --teardown finds it even after a
 * crash.
 */
#ifndef SDN_RECORD_H
#define SDN_RECORD_H

#include "core/plan.h"

struct sdn_record {
    char *folder; /* RUN/sdn-agent */
    struct {
        char name[SDN_NAME_MAX];
        int index; /* link index; 0: creation was in progress */
    } bridges[SDN_BRIDGE_CONFIGS_MAX];
    size_t bridge_count;
    bool forwarding;   /* the agent enabled it */
    char *nat_text;    /* the table as we wrote it, or NULL */
    char *nat_listing; /* the kernel's listing after loading it */
};

/* Creates the folder if necessary and loads the record. Errors: ATL_E_IO. */
enum atl_code sdn_record_open(const char *run_dir, struct sdn_record *ret_record, struct atl_error *err);
void sdn_record_done(struct sdn_record *record);

/* Records a bridge. Pass index 0 before creating it. Errors: ATL_E_LIMIT, ATL_E_IO. */
enum atl_code sdn_record_bridge(struct sdn_record *record, const char *name, int index,
                                struct atl_error *err);
enum atl_code sdn_record_forget(struct sdn_record *record, const char *name, struct atl_error *err);
enum atl_code sdn_record_forwarding(struct sdn_record *record, bool on, struct atl_error *err);
/* Records the NAT table. A NULL text records its removal. */
enum atl_code sdn_record_nat(struct sdn_record *record, const char *text, const char *listing,
                             struct atl_error *err);

/* Lists the recorded bridges that still exist with the same index; NULL-terminated, in the arena. */
const char *const *sdn_record_own_bridges(const struct sdn_record *record, const struct sdn_links *links,
                                          struct atl_arena *arena);

/* Replaces a file atomically, or removes it if text is NULL. Errors: ATL_E_IO. */
enum atl_code sdn_write_file(const char *folder, const char *name, const char *text, struct atl_error *err);
/* Returns the text of a file, which the caller frees. NULL: missing, unreadable or larger than 1 MiB. */
char *sdn_read_file(const char *folder, const char *name);
/* The same for a file that may contain NUL bytes. */
char *sdn_read_bytes(const char *path, size_t *ret_size);

#endif
