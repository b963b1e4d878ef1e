---
# Creates the inventory's cluster, or brings it up to date. docs/production.md describes it.
# Every play names its strategy, because with `free` in ansible.cfg one host would act before all have been checked.
- name: Check the scope
  hosts: coronet
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Require the whole inventory
      ansible.builtin.assert:
        that: ansible_play_hosts_all | length == groups.coronet | length
        fail_msg: This playbook changes the whole cluster, so it does not take --limit. prepare.yml does.
        quiet: true

- name: Prepare the hosts
  ansible.builtin.import_playbook: prepare.yml

- name: Update the running nodes
  hosts: coronet
  become: true
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Update the running nodes
      ansible.builtin.import_role:
        name: coronet
        tasks_from: update

- name: Restart one node
  # The play above fills this group in the order of the rolling restart. '!all' is no host.
  hosts: "{{ groups.coronet_restarting | default('!all') }}"
  serial: 1
  become: true
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Restart one node
      ansible.builtin.import_role:
        name: coronet
        tasks_from: restart

- name: Complete the cluster
  hosts: coronet
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Complete the cluster
      ansible.builtin.import_role:
        name: coronet
        tasks_from: complete

- name: Serve Memcached clients
  hosts: coronet
  become: true
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Serve Memcached clients
      ansible.builtin.import_role:
        name: coronet
        tasks_from: proxy
