---
# Installs, tunes and starts the hosts that are not serving the cluster: new hosts, and members whose node is down. It joins none.
- name: Prepare the hosts
  hosts: coronet
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Prepare the hosts
      ansible.builtin.import_role:
        name: coronet
        tasks_from: prepare
