---
- name: Read the cluster's members
  ansible.builtin.command:
    argv: "{{ coronet_cluster + ['status', coronet_seed] + coronet_login }}"
  register: coronet_status
  changed_when: false
  check_mode: false

- name: Plan how new hosts join
  ansible.builtin.set_fact:
    coronet_joining: "{{ coronet_status.stdout | coronet_plan(coronet_hosts, coronet_replicas | int) }}"

- name: Refuse new shards that would put the cluster at risk
  ansible.builtin.assert:
    that: coronet_joining.problems == []
    fail_msg: "{{ coronet_joining.problems | join(' ') }} Add more hosts, or hosts in other zones."
    quiet: true
