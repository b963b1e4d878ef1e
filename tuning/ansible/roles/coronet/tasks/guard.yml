---
# Stops the run unless this node may be interrupted now. The survey and the start of the node's turn can be minutes old: since then, a
# failover may have made it a primary, or another node may have failed.
- name: Require that the cluster is still healthy
  ansible.builtin.command:
    argv: "{{ coronet_cluster + ['check', coronet_host.node] + coronet_login }}"
  register: coronet_still_healthy
  until: coronet_still_healthy.rc == 0
  retries: 30
  delay: 2
  changed_when: false
  delegate_to: localhost
  become: false
  when: not coronet_starts

- name: Look at the node's process again
  ansible.builtin.command:
    argv: [python3, "-", process]
    stdin: "{{ coronet_survey_program }}"
  register: coronet_second_survey
  changed_when: false

- name: Ask the node again
  ansible.builtin.import_tasks: ask.yml
  vars:
    coronet_process: "{{ coronet_second_survey.stdout | from_json }}"

- name: Require that the node serves no slot, and that a member has its turn
  ansible.builtin.assert:
    that: not coronet_now.serves_slots and not (coronet_now.member and coronet_starts)
    fail_msg: The node has begun to serve the cluster since it was last asked, so it is not interrupted. Run the playbook again.
    quiet: true
  vars:
    coronet_now: "{{ coronet_second_survey.stdout | from_json | coronet_membership(coronet_answer.stdout | default('')) }}"
