---
# Changes nothing. Finds out whether the node needs a restart (coronet_outdated), and whether it must load files again (coronet_reloads).
- name: Compare an installed node's settings
  when: coronet_host.installed
  block:
    - name: Ask the tuning tools
      ansible.builtin.import_tasks: advice.yml

    - name: Compare the configuration
      ansible.builtin.template:
        src: coronet.conf.j2
        dest: /etc/coronet/coronet.conf
        mode: "0640"
      check_mode: true
      register: coronet_configuration

    - name: List the directives that differ
      ansible.builtin.command:
        argv: [python3, "-", changes, "{{ coronet_configuration_text }}"]
        stdin: "{{ coronet_survey_program }}"
      vars:
        ansible_no_target_syslog: true
      register: coronet_changes
      changed_when: false
      check_mode: false

    - name: Look for changes that reset a link
      ansible.builtin.command:
        argv: "{{ ['coronet-tune', 'plan', '--keep-links'] + coronet_tune_arguments }}"
      register: coronet_link_plan
      changed_when: false
      check_mode: false
      when: coronet_host.running and coronet_tune | bool and coronet_allow_link_reset | bool

- name: Note what the node needs
  ansible.builtin.set_fact:
    coronet_outdated: >-
      {{ coronet_new_package or coronet_host.restart_needed or coronet_configuration is changed or coronet_resets_link | bool
         or coronet_new_login | bool }}
    coronet_reloads: >-
      {{ coronet_host.reload_needed or coronet_live_files | map('extract', coronet_host.digests) | list
         != coronet_live_files.values() | map('extract', coronet_digests) | list }}
  vars:
    coronet_resets_link: "{{ 'resets the link of' in coronet_link_plan.stdout | default('') }}"
