- hosts: localhost
  gather_facts: false
  tasks:
    - name: Remove the clone, then the template
      community.proxmox.proxmox_kvm: {vmid: "{{ item }}", state: absent, purge: true, timeout: 120}
      loop: [601, 600]
