- hosts: localhost
  gather_facts: false
  tasks:
    - name: Take the pool from the group
      community.proxmox.proxmox_access_acl: {state: absent, path: /pool/shop}
    - name: Remove the storage
      community.proxmox.proxmox_storage: {name: spare, type: dir, state: absent}
    - name: Remove the pool
      community.proxmox.proxmox_pool: {poolid: shop, state: absent}
    - name: Remove the user
      community.proxmox.proxmox_user: {userid: ann@pve, state: absent}
    - name: Remove the group
      community.proxmox.proxmox_group: {groupid: team, state: absent}
