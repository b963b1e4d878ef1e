---
# Only adds replicas. It moves no slot and causes no failover, so the Redis nodes keep their roles, settings and data.
- name: Plan the join
  ansible.builtin.import_tasks: join_plan.yml

- name: Report hosts that would join as replicas
  ansible.builtin.debug:
    msg: coronet cluster add {{ item | join(' ') }}
  loop: "{{ coronet_joining.additions | default([]) if ansible_check_mode else [] }}"
  changed_when: true

- name: Add the new hosts as replicas
  ansible.builtin.include_tasks: add.yml
  loop: "{{ [] if ansible_check_mode else coronet_joining.additions | default([]) }}"
