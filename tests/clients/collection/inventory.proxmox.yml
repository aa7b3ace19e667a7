# The address and the token come from the environment.
plugin: community.proxmox.proxmox
want_facts: true
