# The formats of backups. Pure.
