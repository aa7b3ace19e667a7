/*
 * The names of machines to import, and of their disks:
 *     import/app.ova/disk1.vmdk              a file of a package, which is an OVA or OVF file
 *     ha-datacenter/datastore1/web/web.vmx   a file on an ESXi host
 * Each part has %XX for the bytes that a volume id or a property string cannot hold.
 */
#ifndef STORAGE_CORE_IMPORT_NAMES_H
#define STORAGE_CORE_IMPORT_NAMES_H

#include "atoll/storage/v1/import.pb-c.h"
#include "core/volume.h"

const char *storage_name_escape(const char *part, struct atl_arena *arena);
/* Keeps a % that no two digits follow, and %00. */
char *storage_name_unescape(const char *part, struct atl_arena *arena);
/* Ignores case. */
bool storage_name_ends_with(const char *name, const char *ending);

/* Splits the name of a file of a package. Returns false for any other name. */
bool storage_name_split_member(const char *name, struct atl_arena *arena, const char **ret_package,
                               const char **ret_member);

/* The name must have the ending, such as ".vmx". Errors: ATL_E_INVALID. */
enum atl_code storage_esxi_file_parse(const char *name, const char *ending, struct atl_arena *arena,
                                      Atoll__Storage__V1__EsxiFile **ret_file, struct atl_error *err);
const char *storage_esxi_file_name(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena);
/* Returns "[datastore1] web/web.vmx", as VMware writes it. */
const char *storage_esxi_file_label(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena);
/* Returns the path and the query of its URL. */
const char *storage_esxi_file_url(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena);

/*
 * Finds the file that `from` names: by a relative path, by a label, or as /vmfs/volumes/VOLUME/PATH. The
 * datastore of the last form is VOLUME, which may be a UUID. Returns NULL if the name leaves the datastores.
 */
Atoll__Storage__V1__EsxiFile *storage_esxi_file_resolve(const Atoll__Storage__V1__EsxiFile *from,
                                                        const char *name, struct atl_arena *arena);

#endif
