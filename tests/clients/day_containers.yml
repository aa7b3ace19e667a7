# A day with containers. test_day.py passes the variables `api`, `node`, `url`, `token` and `archive`.
- hosts: localhost
  gather_facts: false
  vars:
    clones: [511, 512, 513]
    headers: {Authorization: "PVEAPIToken={{ token }}"}
  module_defaults:
    community.general.proxmox: &login
      api_host: "{{ api.host }}"
      api_user: "{{ api.user }}"
      api_password: "{{ api.password }}"
      validate_certs: true
      timeout: 120
    community.general.proxmox_snap: *login
    community.general.proxmox_template: *login
    ansible.builtin.uri:
      headers: "{{ headers }}"
      ca_path: "{{ api.ca }}"
  tasks:
    - name: Upload the archive
      community.general.proxmox_template: {node: "{{ node }}", storage: other, src: "{{ archive }}"}

    - name: Create a container with the defaults that old playbooks rely on
      community.general.proxmox:
        node: "{{ node }}"
        vmid: 510
        hostname: golden-ct
        proxmox_default_behavior: compatibility
        ostemplate: "other:vztmpl/{{ archive | basename }}"
        disk: "0.0625"
        memory: 64
        unprivileged: true
        password: not very secret
        pubkey: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl deploy@example.org
        netif: {net0: "name=eth0,bridge=vmbr0,ip=dhcp"}
        features: [nesting=1]
        tags: [web]

    - name: Make it a template
      ansible.builtin.uri: {url: "{{ url }}/lxc/510/template", method: POST}

    - name: Clone it
      community.general.proxmox: {node: "{{ node }}", clone: 510, vmid: "{{ item }}", hostname: "app{{ item }}"}
      loop: "{{ clones }}"

    - name: Start the clones
      community.general.proxmox: {hostname: "app{{ item }}", state: started}
      loop: "{{ clones }}"

    - name: Wait for their addresses
      ansible.builtin.uri: {url: "{{ url }}/lxc/{{ item }}/interfaces"}
      register: found
      until: found.json.data | selectattr('name', 'eq', 'eth0') | selectattr('inet', 'defined') | list | length > 0
      retries: 60
      delay: 1
      loop: "{{ clones }}"

    - name: Take a snapshot
      community.general.proxmox_snap: {hostname: app511, snapname: before}

    - name: Stop two clones
      community.general.proxmox: {vmid: "{{ item }}", state: stopped, force: true}
      loop: [511, 512]

    - name: Grow the root volume
      ansible.builtin.uri:
        url: "{{ url }}/lxc/511/resize"
        method: PUT
        body_format: form-urlencoded
        body: {disk: rootfs, size: 128M}

    - name: The volume has grown
      ansible.builtin.uri: {url: "{{ url }}/lxc/511/config"}
      register: config
      until: "'size=128M' in config.json.data.rootfs and 'lock' not in config.json.data"
      retries: 60
      delay: 1

    - name: Roll back
      community.general.proxmox_snap: {hostname: app511, snapname: before, state: rollback}

    - name: The volume has its old size
      ansible.builtin.uri: {url: "{{ url }}/lxc/511/config"}
      register: config
      failed_when: "'size=64M' not in config.json.data.rootfs"

    - name: Move a volume
      ansible.builtin.uri:
        url: "{{ url }}/lxc/512/move_volume"
        method: POST
        body_format: json
        body: {volume: rootfs, storage: other, delete: 1}

    - name: The volume has moved
      ansible.builtin.uri: {url: "{{ url }}/lxc/512/config"}
      register: config
      until: "config.json.data.rootfs.startswith('other:512/') and 'lock' not in config.json.data"
      retries: 60
      delay: 1

    - name: Stop the last clone
      community.general.proxmox: {vmid: 513, state: stopped}

    - name: Destroy the clones, then the template
      community.general.proxmox: {vmid: "{{ item }}", state: absent, purge: true}
      loop: "{{ clones + [510] }}"
      register: removed
      failed_when: removed.failed or not removed.changed
