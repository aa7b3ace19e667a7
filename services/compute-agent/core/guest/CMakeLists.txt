# Code that virtual machines and containers share: pure decisions.
target_sources(compute_core PRIVATE addresses.c claims.c cleanup.c guest.c guest_states.c ha_list.c ha_progress.c
  journal.c needs.c ports.c reach.c repairs.c schedule.c snapshots.c startup.c traits.c)
target_sources(compute_core PRIVATE log_text.c restore.c reverts.c twins.c update.c)
