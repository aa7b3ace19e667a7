# The record of changes: pure decisions.
target_sources(config_store_core PRIVATE blank.c compare.c conceal.c entry.c gaps.c history.c kinds.c plan.c
  plan_accounts.c plan_firewall.c plan_guests.c read_accounts.c read_bin.c read_firewall.c read_settings.c selection.c
  undo.c undo_guest.c undo_object.c undo_permission.c undo_rule.c visibility.c)
