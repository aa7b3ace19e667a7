# The record of changes: pure decisions.
target_sources(config_store_core PRIVATE blank.c compare.c conceal.c entry.c gaps.c kinds.c read_accounts.c
  read_firewall.c read_settings.c undo.c undo_guest.c undo_object.c undo_permission.c undo_rule.c visibility.c)
