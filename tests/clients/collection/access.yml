- hosts: localhost
  gather_facts: false
  tasks:
    - name: Create a group
      community.proxmox.proxmox_group: {groupid: team, comment: The team}
    - name: Create a user
      community.proxmox.proxmox_user: {userid: ann@pve, email: ann@example.org, firstname: Ann, groups: [team]}
    - name: Create a pool
      community.proxmox.proxmox_pool: {poolid: shop, comment: The shop}
    - name: Create a storage
      community.proxmox.proxmox_storage:
        {name: spare, type: dir, state: present, nodes: ["{{ node }}"], content: [images], dir_options: {path: "{{ state_dir }}/spare"}}
    - name: Add the storage to the pool
      community.proxmox.proxmox_pool_member: {poolid: shop, member: spare, type: storage}
    - name: Give the pool to the group
      community.proxmox.proxmox_access_acl: {state: present, path: /pool/shop, type: group, ugid: team, roleid: PVEVMUser}
    - name: Check the user
      community.proxmox.proxmox_user_info: {userid: ann@pve}
      register: found
      failed_when: found.proxmox_users[0].groups != ['team']
    - name: Check the group
      community.proxmox.proxmox_group_info: {group: team}
      register: found
      failed_when: found.proxmox_groups[0].users != ['ann@pve']
    - name: Check the realms
      community.proxmox.proxmox_domain_info:
      register: found
      failed_when: found.proxmox_domains | map(attribute='realm') | sort != ['pam', 'pve']
    - name: Check the storage
      community.proxmox.proxmox_storage_info: {storage: spare}
      register: found
      failed_when: found.proxmox_storages[0].content != ['images']
    - name: Check the node
      community.proxmox.proxmox_node_info:
      register: found
      failed_when: found.proxmox_nodes[0].status != 'online'
    - name: Check its bridge
      community.proxmox.proxmox_node_network_info: {node: "{{ node }}", iface: vmbr0}
      register: found
      failed_when: found.proxmox_node_networks[0].type != 'bridge'
