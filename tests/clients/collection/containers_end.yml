- hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the clone
      community.proxmox.proxmox: {vmid: 611, state: stopped, force: true}
      tags: once  # the second run has no clone
    - name: Roll back
      community.proxmox.proxmox_snap: {vmid: 611, snapname: before, state: rollback}
      tags: once
    - name: Remove the clone
      community.proxmox.proxmox: {vmid: 611, state: absent, purge: true}
    - name: Remove the template
      community.proxmox.proxmox: {vmid: 610, state: absent}
    - name: Remove the pool
      community.proxmox.proxmox_pool: {poolid: apps, state: absent}
    - name: Remove the archive
      community.proxmox.proxmox_template: {node: "{{ node }}", storage: other, template: "{{ archive | basename }}", state: absent}
