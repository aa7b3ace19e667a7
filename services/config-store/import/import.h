/* The methods of the import and the export. The program atoll-import-pve runs their tasks. */
#ifndef CONFIG_IMPORT_IMPORT_H
#define CONFIG_IMPORT_IMPORT_H

#include "config.h"

struct config_imports *config_imports_new(struct config_service *config);
void config_imports_free(struct config_imports **imports);
/* Returns the worker program of a task type, or NULL for a task of another module. */
const char *config_imports_program(const struct config_imports *imports, const char *type);

#endif
