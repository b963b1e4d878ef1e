---
# Installs, tunes and starts the hosts that are not serving the cluster: new hosts, and members whose node is down. It joins none.
- name: Check that there are hosts
  # Ansible skips a play without hosts, and exits with 0. --limit excludes localhost, so an empty inventory must then fail right here.
  hosts: "{{ 'all:localhost' if ansible_limit is not defined or groups.all else undef('The inventory has no host.') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Require a host in the group coronet  # noqa: run-once[task]
      ansible.builtin.assert:
        that: groups.coronet | default([]) | intersect(ansible_play_hosts_all) | length > 0
        fail_msg: No host of the group coronet is selected. Check the inventory's path, the name of its group, and --limit.
        quiet: true
      run_once: true

- name: Prepare the hosts
  hosts: coronet
  become: true
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Prepare the hosts
      ansible.builtin.import_role:
        name: coronet
        tasks_from: prepare
