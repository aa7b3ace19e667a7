/* Reads a copy of /etc/pve out of an archive or a database. `folder` is a private place for temporary files.
 */
#ifndef IMPORTER_PVE_READERS_H
#define IMPORTER_PVE_READERS_H

#include "core/pve/source.h"

/*
 * Accepts a tar or zip archive of the files or of config.db, or config.db itself. Each may be compressed.
 * Errors: ATL_E_INVALID, ATL_E_ABSENT and ATL_E_LIMIT for the field "source"; ATL_E_IO.
 */
enum atl_code importer_source_unpack(const void *bytes, size_t size, const char *folder,
                                     struct importer_source *source, struct atl_error *err);

/* Adds the files in a config.db. `log` is its write-ahead log, or NULL. Errors: as above. */
enum atl_code importer_source_read_database(const struct importer_source_file *database,
                                            const struct importer_source_file *log, const char *folder,
                                            struct importer_source *source, struct atl_error *err);

#endif
