# The names and the packages of machines to import.
atl_core(storage_import_core names.c package.c LIBS storage_agent_core atl_import_format)
