# Blocking I/O for backups.
add_subdirectory(format)
