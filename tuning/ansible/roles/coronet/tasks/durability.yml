---
# Changes nothing. The role's defaults are those of a cache, so they may replace only settings that keep no more data.
- name: Ask the cluster to join which data it keeps
  ansible.builtin.command:
    argv: "{{ coronet_with_login + [ansible_playbook_python, role_path ~ '/files/ask_members.py', coronet_join] + coronet_login }}"
  register: coronet_members
  changed_when: false
  check_mode: false
  run_once: true
  delegate_to: localhost
  become: false
  when: coronet_join != '' and ansible_play_hosts | map('extract', hostvars, 'coronet_host') | rejectattr('member') | list != []

- name: Refuse defaults that would lose data
  ansible.builtin.assert:
    that: coronet_problems == []
    fail_msg: "{{ coronet_problems | join(' ') }}"
    quiet: true
  vars:
    coronet_problems: "{{ coronet_host | coronet_data_risks(coronet_settings | list, coronet_members.stdout | default('{}') | from_json) }}"
