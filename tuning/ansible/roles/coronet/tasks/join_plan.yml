---
- name: Read the members of the cluster to join
  ansible.builtin.command:
    argv: "{{ coronet_cluster + ['status', coronet_join] + coronet_login }}"
  register: coronet_status
  changed_when: false
  check_mode: false

- name: Plan which primary each new host replicates
  ansible.builtin.set_fact:
    coronet_joining: "{{ coronet_status.stdout | coronet_join_plan(coronet_hosts) }}"

- name: Refuse hosts that belong to another cluster
  ansible.builtin.assert:
    that: coronet_joining.outsiders == []
    fail_msg: >-
      {{ coronet_joining.outsiders | join(', ') }}: in another cluster than {{ coronet_join }}, and clusters cannot be merged.
      If that node has left the cluster, name another member in coronet_join, or remove the variable after the last Redis node.
    quiet: true
