- hosts: localhost
  gather_facts: false
  tasks:
    - name: Back up the clone
      community.proxmox.proxmox_backup: {mode: include, vmids: [601], storage: other, wait: true, wait_timeout: 300}
      tags: once
    - name: Take it out of the backup job
      community.proxmox.proxmox_backup_schedule: {vm_id: "601", state: absent}
    - name: Stop it
      community.proxmox.proxmox_kvm: {vmid: 601, state: stopped, force: true, timeout: 120}
    - name: Remove the snapshot
      community.proxmox.proxmox_snap: {vmid: 601, snapname: before, state: absent}
    - name: Remove the interface
      community.proxmox.proxmox_nic: {vmid: 601, interface: net1, state: absent}
    - name: Detach a disk
      community.proxmox.proxmox_disk: {vmid: 601, disk: scsi1, state: detached}
    - name: Remove a disk
      community.proxmox.proxmox_disk: {vmid: 601, disk: scsi2, state: absent}
