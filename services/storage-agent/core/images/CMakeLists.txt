# Decisions and readers of downloads.
pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
atl_core(storage_download_core address.c catalogue.c published.c registry.c sources.c templates.c url.c
  LIBS storage_agent_core PkgConfig::JSONC)
