# The methods of the import from Proxmox VE and of the export. services/importer has their worker.
target_sources(config_store_shell PRIVATE rpc.c)
