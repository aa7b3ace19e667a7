/* Helpers shared by the files that change a container's configuration. */
#ifndef COMPUTE_CORE_CT_UPDATE_H
#define COMPUTE_CORE_CT_UPDATE_H

#include "core/ct/doc.h"

constexpr int COMPUTE_CT_NAME = 64;

/*
 * Reads the next name of a list separated by commas, semicolons or spaces, and advances *at. *at may be NULL
 * and becomes NULL at the end. Skips a leading "!". Truncates overlong names, which then match no setting.
 */
bool compute_ct_next_name(const char **at, char ret_name[COMPUTE_CT_NAME]);

Atoll__Lxc__V1__File *compute_ct_file_new(struct atl_arena *arena);
bool compute_ct_pending_name(const char *name);

/* Records a volume as unusedN, unless the configuration names it. Returns false if no slot is free. */
bool compute_ct_add_unused(Atoll__Lxc__V1__Config *config, const char *volume, struct atl_arena *arena);
/* Removes the unusedN entries of volumes that are mounted again. */
void compute_ct_drop_mounted_unused(Atoll__Lxc__V1__Config *config);

bool compute_ct_doc_has_pending(const struct compute_ct_doc *doc);
/* Gives the settings of a request the forms that Proxmox VE stores, with which clients compare. */
void compute_ct_normalize(Atoll__Lxc__V1__Config *set, struct atl_arena *arena);

#endif
