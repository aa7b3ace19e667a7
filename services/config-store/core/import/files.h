/* The files in STATE/import, which the service and the worker share. An upload is named by its id. */
#ifndef CONFIG_CORE_IMPORT_FILES_H
#define CONFIG_CORE_IMPORT_FILES_H

constexpr int CONFIG_SOURCE_BYTES_MAX = 256 << 20; /* of an upload, and of all files in it */

#define CONFIG_IMPORT_REPORT "report"
#define CONFIG_IMPORT_EXPORT "export.tar.gz"
#define CONFIG_IMPORT_UPLOAD "upload-"

#endif
