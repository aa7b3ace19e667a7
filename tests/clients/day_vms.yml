# A day with virtual machines. test_day.py passes the variables `api`, `node`, `url` and `token`.
- hosts: localhost
  gather_facts: false
  vars:
    clones: [501, 502, 503]
    headers: {Authorization: "PVEAPIToken={{ token }}"}
  module_defaults:
    community.general.proxmox_kvm: &login
      api_host: "{{ api.host }}"
      api_user: "{{ api.user }}"
      api_token_id: "{{ api.token_id }}"
      api_token_secret: "{{ api.token_secret }}"
      validate_certs: true
      timeout: 120
    community.general.proxmox_disk: *login
    community.general.proxmox_snap: *login
    ansible.builtin.uri:
      headers: "{{ headers }}"
      ca_path: "{{ api.ca }}"
  tasks:
    - name: Create a VM with the defaults that old playbooks rely on
      community.general.proxmox_kvm:
        node: "{{ node }}"
        vmid: 500
        name: golden
        proxmox_default_behavior: compatibility
        kvm: false
        memory: 128
        agent: "1"
        scsihw: virtio-scsi-pci
        boot: order=virtio0
        serial: {serial0: socket}
        net: {net0: "virtio,bridge=vmbr0"}
        ide: {ide2: "local:cloudinit,format=qcow2"}
        tags: [web, test]
      register: created
      failed_when: created.failed or created.mac.net0 | length != 17

    - name: Import its disk
      community.general.proxmox_disk:
        vmid: 500
        disk: virtio0
        storage: local
        format: qcow2
        import_from: local:import/atoll-guest.qcow2

    - name: Make it a template
      community.general.proxmox_kvm: {node: "{{ node }}", vmid: 500, name: golden, update: true, template: true}

    - name: Clone it, with and without `full`
      community.general.proxmox_kvm:
        node: "{{ node }}"
        clone: golden
        newid: "{{ item }}"
        name: "web{{ item }}"
        full: "{{ item == 501 }}"
        format: unspecified
      loop: "{{ clones }}"

    - name: Set up cloud-init
      community.general.proxmox_kvm:
        node: "{{ node }}"
        name: "web{{ item }}"
        update: true
        ciuser: deploy
        cipassword: not very secret
        sshkeys: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl deploy@example.org
        nameservers: [192.0.2.53, 192.0.2.54]
        searchdomains: [example.org]
        ipconfig: {ipconfig0: "ip=192.0.2.{{ item - 500 }}/24"}
      loop: "{{ clones }}"

    - name: Start the clones
      community.general.proxmox_kvm: {name: "web{{ item }}", state: started}
      loop: "{{ clones }}"

    - name: A second start changes nothing
      community.general.proxmox_kvm: {name: web503, state: started}
      register: again
      failed_when: again.failed or again.changed

    - name: Wait for the addresses that cloud-init sets
      ansible.builtin.uri:
        url: "{{ url }}/qemu/{{ item }}/agent/network-get-interfaces"
      register: found
      until: found.status == 200 and ('192.0.2.' ~ (item - 500)) in (found.json | to_json)
      retries: 100
      delay: 3
      loop: "{{ clones }}"

    - name: Take a snapshot with memory
      community.general.proxmox_snap: {hostname: web501, snapname: before, vmstate: true}

    - name: Grow the disk
      community.general.proxmox_disk: {name: web501, disk: virtio0, size: 1G, state: resized}

    - name: The disk has grown
      ansible.builtin.uri: {url: "{{ url }}/qemu/501/config"}
      register: config
      until: "'size=1G' in config.json.data.virtio0"
      retries: 60
      delay: 1

    - name: Roll back
      community.general.proxmox_snap: {hostname: web501, snapname: before, state: rollback}

    - name: Move a disk of a running clone
      community.general.proxmox_disk: {name: web502, disk: virtio0, target_storage: other, delete_moved: true, state: moved}

    - name: Read the results
      ansible.builtin.uri: {url: "{{ url }}/qemu/{{ item }}"}
      loop: [501/config, 501/status/current, 502/config]
      register: read

    - name: The rollback and the move have worked
      ansible.builtin.assert:
        that:
          - "'size=1G' not in read.results[0].json.data.virtio0"
          - read.results[1].json.data.status == 'running'
          - read.results[2].json.data.virtio0.startswith('other:502/')

    - name: Destroy the running clones, then the template
      community.general.proxmox_kvm: {vmid: "{{ item }}", state: absent, force: true}
      loop: "{{ clones + [500] }}"
      register: removed
      failed_when: removed.failed or not removed.changed
