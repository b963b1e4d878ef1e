---
# Registers coronet_answer. coronet_process is from survey.py. A node outside cluster mode is no member, and is not asked.
- name: Ask the node for its peers, users and clients
  ansible.builtin.command:
    argv: >-
      {{ coronet_as_admin + [ansible_playbook_python, role_path ~ '/files/ask_node.py', coronet_address,
                             coronet_surveyed.current | coronet_port]
         + (coronet_tls_options if coronet_surveyed.current['tls-port'] != '0' else []) + ['--user', 'admin'] }}
  register: coronet_answer
  # 75 is a node that is loading its data.
  until: coronet_answer.rc | default(0) != 75
  retries: "{{ coronet_timeout_seconds | int // 2 }}"
  delay: 2
  changed_when: false
  check_mode: false
  delegate_to: localhost
  become: false
  when: coronet_process.cluster_file != ''
