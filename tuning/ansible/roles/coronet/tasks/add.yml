---
- name: Add the node {{ item[0] }}
  ansible.builtin.command:
    argv: "{{ coronet_cluster + ['add', item[0], coronet_join or coronet_seed, '--yes'] + item[1:] + coronet_patient_login }}"
  changed_when: true
