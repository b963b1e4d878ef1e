---
- name: Wait until the cluster is healthy and this node serves no slot
  ansible.builtin.command:
    argv: "{{ coronet_turns + ['wait', coronet_restart_directory.path, coronet_address] }}"
  changed_when: false
  delegate_to: localhost
  become: false

- name: Take this node's turn
  block:
    - name: Update and restart the node
      ansible.builtin.import_tasks: node.yml
  rescue:
    - name: Stop the rolling restart
      ansible.builtin.command:
        argv: "{{ coronet_turns + ['fail', coronet_restart_directory.path, coronet_address] }}"
      changed_when: false
      delegate_to: localhost
      become: false

    - name: Stop the playbook
      ansible.builtin.fail:
        msg: The step above has failed, so no further node is restarted. Fix the cause and run the playbook again.

- name: Let the rolling restart go on
  ansible.builtin.command:
    argv: "{{ coronet_turns + ['finish', coronet_restart_directory.path, coronet_address] }}"
  changed_when: false
  delegate_to: localhost
  become: false
