- hosts: localhost
  gather_facts: false
  tasks:
    - name: Upload the archive
      community.proxmox.proxmox_template: {node: "{{ node }}", storage: other, src: "{{ archive }}"}
    - name: Create a container
      community.proxmox.proxmox:
        node: "{{ node }}"
        vmid: 610
        hostname: golden-ct
        ostemplate: "other:vztmpl/{{ archive | basename }}"
        ostype: alpine
        memory: 64
        cores: 1
        netif: {net0: "name=eth0,bridge=vmbr0,ip=dhcp"}
        features: [nesting=1]
        tags: [web]
        disk_volume: {storage: local, size: 1}
        update: false
    - name: Make it a template
      community.proxmox.proxmox: {vmid: 610, state: template}
    - name: Clone it
      community.proxmox.proxmox: {node: "{{ node }}", clone: 610, vmid: 611, hostname: app}
    - name: Change the clone
      community.proxmox.proxmox:
        node: "{{ node }}"
        vmid: 611
        hostname: app
        memory: 96
        swap: 0
        cpus: 1
        onboot: true
        startup: [order=2, up=1]
        searchdomain: example.org
        nameserver: 192.0.2.53 192.0.2.54
        netif: {net0: "name=eth0,bridge=vmbr0,ip=192.0.2.71/24", net1: "name=eth1,bridge=vmbr0,ip=manual,firewall=1"}
        mount_volumes: [{id: mp0, storage: other, size: 1, mountpoint: /data}]
    - name: Create a pool
      community.proxmox.proxmox_pool: {poolid: apps}
    - name: Add the clone to the pool
      community.proxmox.proxmox_pool_member: {poolid: apps, member: app}
    - name: Start the clone
      community.proxmox.proxmox: {hostname: app, state: started}
    - name: Take a snapshot
      community.proxmox.proxmox_snap: {hostname: app, snapname: before}
    - name: Check the snapshot
      community.proxmox.proxmox_snap_info: {vmid: 611, snapname: before}
      register: found
      failed_when: found.snapshot.name != 'before'
    - name: Check the container
      community.proxmox.proxmox_vm_info: {name: app, config: current, network: true}
      register: found
      failed_when: found.proxmox_vms[0].config.memory != 96 or found.proxmox_vms[0].status != 'running'
    - name: Back up the pool
      community.proxmox.proxmox_backup: {mode: pool, pool: apps, storage: other, compress: zstd, wait: true, wait_timeout: 300}
      tags: once
    - name: Check the backup
      community.proxmox.proxmox_storage_contents_info: {node: "{{ node }}", storage: other, content: backup, vmid: 611}
      register: found
      failed_when: found.proxmox_storage_content | map(attribute='notes') | list != ['app']
