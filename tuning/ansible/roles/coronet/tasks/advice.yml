---
- name: Ask for the CPUs and network settings that suit the host
  ansible.builtin.command:
    argv: "{{ item }}"
  loop:
    - "{{ ['coronet-cpu-layout', '--line'] + coronet_layout_options }}"
    - "{{ ['coronet-tune', 'config'] + coronet_layout_options + coronet_tune_options }}"
  register: coronet_advice
  changed_when: false
  check_mode: false
  when: coronet_tune | bool
