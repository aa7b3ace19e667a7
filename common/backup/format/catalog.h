/* Writes catalog.pcat1, the list of names that lets a backup server browse a plain pxar archive. Pure. */
#ifndef ATL_BACKUP_FORMAT_CATALOG_H
#define ATL_BACKUP_FORMAT_CATALOG_H

#include "backup/format/pxar.h"

/* All functions return the errors of the sink. */
struct atl_catalog;
#define ATL_CATALOG_AT_EXIT ATL_CLEANUP(atl_catalog_free)
/* archive: the name of the top folder, "root.pxar.didx"; borrowed. */
struct atl_catalog *atl_catalog_new(const struct atl_pxar_sink *sink, const char *archive);
void atl_catalog_free(struct atl_catalog **catalog);
/* Adds an entry that atl_pxar_add() has accepted. */
enum atl_code atl_catalog_add(struct atl_catalog *catalog, const struct atl_pxar_entry *entry,
                              struct atl_error *err);
enum atl_code atl_catalog_finish(struct atl_catalog *catalog, struct atl_error *err);

#endif
