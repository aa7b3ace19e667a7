# The defaults, normal forms and side effects that the modules rely on.
- hosts: localhost
  gather_facts: false
  tasks:
    - name: Create a VM
      community.proxmox.proxmox_kvm: {node: "{{ node }}", vmid: 621, name: waits, memory: 64, timeout: 120}
    - name: Start it
      community.proxmox.proxmox_kvm: {vmid: 621, state: started, timeout: 120}
      tags: once
    - name: Give it more cores
      community.proxmox.proxmox_kvm: {node: "{{ node }}", vmid: 621, name: waits, update: true, cores: 2}
      tags: once
    - name: Stop it
      community.proxmox.proxmox_kvm: {vmid: 621, state: stopped, force: true, timeout: 5}
    - name: Check that the stop has applied the change
      community.proxmox.proxmox_vm_info: {vmid: 621, config: current}
      register: found
      until: found.proxmox_vms[0].config.cores | default(1) == 2
      retries: 10
      delay: 1
    - name: Check the type of a container's interface
      community.proxmox.proxmox_vm_info: {vmid: 620, config: current}
      register: found
      failed_when: "'type=veth' not in found.proxmox_vms[0].config.net0"
    - name: Check its name servers and its default name
      ansible.builtin.assert:
        that:
          - found.proxmox_vms[0].config.nameserver == '192.0.2.53 192.0.2.54'
          - found.proxmox_vms[0].config.hostname == 'CT620'
    - name: Check the disabled backup job
      community.proxmox.proxmox_backup_info: {vm_id: "620"}
      register: found
      failed_when: found.backup_info | map(attribute='id') | list != ['paused']
