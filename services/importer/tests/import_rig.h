/* Plans imports for the nodes n1 and n2. In a text of files, each file begins with a line "==> PATH". */
#ifndef IMPORTER_TESTS_IMPORT_RIG_H
#define IMPORTER_TESTS_IMPORT_RIG_H

#include "core/pve/import.h"

struct import_rig {
    struct atl_arena arena;
    struct config_tree tree;
    struct config_batch changes; /* of the last plan */
    Atoll__Import__V1__ImportRequest request;
    struct importer_import *plan; /* the last one */
};

#define IMPORT_RIG_AT_EXIT ATL_CLEANUP(import_rig_done)
void import_rig_init(struct import_rig *rig, const char *files);
void import_rig_done(struct import_rig *rig);
struct importer_source *import_rig_source(struct import_rig *rig, const char *files);
/* Changes the tree, and returns the report as lines "LEVEL FILE:LINE: TEXT". */
const char *import_rig_plan(struct import_rig *rig, struct importer_source *source);

#endif
