# Decisions and readers of imports from other hypervisors.
atl_core(storage_import_core descriptor.c names.c package.c soap.c vmx.c LIBS storage_agent_core atl_import_format)
