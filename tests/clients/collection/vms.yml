- hosts: localhost
  gather_facts: false
  tasks:
    - name: Create a VM
      community.proxmox.proxmox_kvm:
        node: "{{ node }}"
        vmid: 600
        name: golden
        memory: 128
        agent: "1"
        ostype: l26
        scsihw: virtio-scsi-single
        boot: order=virtio0
        virtio: {virtio0: "local:0,import-from=local:import/atoll-guest.qcow2,format=qcow2"}
        ide: {ide2: "local:cloudinit"}
        net: {net0: "virtio,bridge=vmbr0"}
        serial: {serial0: socket}
        tags: [db, test]
        timeout: 120
    - name: Make it a template
      community.proxmox.proxmox_kvm: {node: "{{ node }}", vmid: 600, state: template}
    - name: Clone it
      community.proxmox.proxmox_kvm: {node: "{{ node }}", clone: golden, vmid: 600, newid: 601, name: db, full: false, timeout: 120}
    - name: Give the clone its address
      community.proxmox.proxmox_kvm:
        {node: "{{ node }}", vmid: 601, name: db, update: true, ciuser: deploy, ipconfig: {ipconfig0: ip=192.0.2.61/24}}
      tags: once
    - name: Add a disk
      community.proxmox.proxmox_disk:
        {vmid: 601, disk: scsi1, storage: local, size: "1", backup: false, discard: "on", iothread: true, ssd: true}
    - name: Add a second disk
      community.proxmox.proxmox_disk: {vmid: 601, disk: scsi2, storage: local, size: "1"}
    - name: Grow it
      community.proxmox.proxmox_disk: {vmid: 601, disk: scsi2, size: 2G, state: resized}
    - name: Move it
      community.proxmox.proxmox_disk: {vmid: 601, disk: scsi2, target_storage: other, format: qcow2, delete_moved: true, state: moved}
    - name: Add an interface
      community.proxmox.proxmox_nic: {vmid: 601, interface: net1, bridge: vmbr0, mtu: 1400, rate: 12.5, queues: 2, firewall: true}
    - name: Take a snapshot
      community.proxmox.proxmox_snap: {hostname: db, snapname: before, description: Before the start}
    - name: Start the clone
      community.proxmox.proxmox_kvm: {name: db, state: started, timeout: 120}
    - name: Check the VM
      community.proxmox.proxmox_vm_info: {name: db, config: pending}
      register: found
      failed_when: found.proxmox_vms[0].status != 'running' or 'size=2G' not in found.proxmox_vms[0].config.scsi2
    - name: Check the tasks
      community.proxmox.proxmox_tasks_info: {node: "{{ node }}"}
      register: found
      failed_when: found.proxmox_tasks | selectattr('id', 'eq', '600') | map(attribute='status') | unique != ['OK']
    - name: Add the clone to the backup job
      community.proxmox.proxmox_backup_schedule: {vm_name: db, backup_id: nightly, state: present}
    - name: Check the job
      community.proxmox.proxmox_backup_info: {vm_name: db}
      register: found
      failed_when: found.backup_info | map(attribute='id') | list != ['nightly']
