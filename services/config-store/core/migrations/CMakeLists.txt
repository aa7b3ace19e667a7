# The conversions of the tree from one stored format to the next.
target_sources(config_store_core PRIVATE encodings.c exemptions.c firewall_switches.c fleets.c identities.c migrations.c
  old_realms.c plan_histories.c zone_routes.c)
