---
# Before the role has set a fact, hostvars has only the operator's variables.
- name: Check the names and values of the variables
  ansible.builtin.assert:
    that: coronet_problems == []
    fail_msg: "{{ coronet_problems | join(' ') }}"
    quiet: true
  vars:
    coronet_given: "{{ hostvars[inventory_hostname] | select('match', '(?i)coronet[-_]') | list }}"
    coronet_defaults: "{{ lookup('ansible.builtin.file', role_path ~ '/defaults/main.yml') | from_yaml }}"
    coronet_problems: >-
      {{ dict(coronet_given | zip(query('ansible.builtin.vars', *coronet_given))) | coronet_variable_problems(coronet_defaults) }}
  when: coronet_surveyed is not defined

- name: Check the inventory
  ansible.builtin.assert:
    that:
      - coronet_zone | string is match('^[A-Za-z0-9_.-]+$')
      - coronet_address is match('^[0-9]+([.][0-9]+){3}$')
      - coronet_users | select('in', ['default', 'admin', 'replication']) | list == []
      - coronet_users | reject('match', '^[A-Za-z0-9_.-]+$') | list == []
    fail_msg: >-
      Each host needs a coronet_zone, and an IPv4 address as its name, ansible_host or coronet_address.
      Zones and users have names of letters, digits, '_', '.' and '-'. The users default, admin and replication are the playbook's own.
      To turn default on, set coronet_default_user.
    quiet: true

- name: Check that the variables agree with each other
  ansible.builtin.assert:
    that: coronet_problems == []
    fail_msg: "{{ coronet_problems | join(' ') }}"
    quiet: true
  vars:
    coronet_names: "{{ lookup('ansible.builtin.file', role_path ~ '/defaults/main.yml') | from_yaml | list }}"
    coronet_problems: >-
      {{ dict(coronet_names | zip(query('ansible.builtin.vars', *coronet_names)))
         | coronet_conflicts(coronet_base_settings | combine(coronet_chosen_settings)) }}

- name: Read the package and the control machine's tools
  ansible.builtin.command:
    argv: [sh, -ec, 'sha256sum <"$0" && coronet --version && redis-cli --version && openssl version', "{{ coronet_package_path }}"]
  register: coronet_control
  changed_when: false
  check_mode: false
  delegate_to: localhost
  become: false

- name: Survey the host
  ansible.builtin.command:
    argv: [python3, "-", host, "{{ coronet_address }}", "{{ coronet_configuration_text }}"]
    stdin: "{{ coronet_survey_program }}"
  vars:
    # coronet_settings may hold a password.
    ansible_no_target_syslog: true
  register: coronet_survey
  changed_when: false
  check_mode: false

- name: Note the survey
  ansible.builtin.set_fact:
    coronet_surveyed: "{{ coronet_survey.stdout | from_json }}"
    # By the control machine's clock, and rounded up.
    coronet_started: "{{ now().timestamp() | int - (coronet_survey.stdout | from_json).uptime_seconds + 1 }}"

- name: Refuse to overwrite somebody else's configuration
  ansible.builtin.assert:
    that: not coronet_surveyed.foreign_config or coronet_overwrite_config | bool
    fail_msg: >-
      /etc/coronet/coronet.conf has been edited, and not by this playbook.
      Move its settings to coronet_settings, and set coronet_overwrite_config to true.
    quiet: true

- name: Refuse to overwrite somebody else's proxy
  ansible.builtin.assert:
    that: coronet_surveyed.proxy_owner != 'operator' or coronet_overwrite_config | bool
    fail_msg: >-
      /etc/coronet/proxy.env was not written by this playbook, and coronet_memcached_port would replace it.
      Set coronet_overwrite_config to true to allow that.
    quiet: true
  when: coronet_memcached_port | int > 0

- name: Refuse to replace a cluster's CA and passwords
  ansible.builtin.assert:
    that: not coronet_surveyed.digests['ca.crt'] or (coronet_secrets_path ~ '/ca.crt') is exists
    fail_msg: This host has a CA, but {{ coronet_secrets_path }} has none. Set coronet_secrets to this cluster's directory.
    quiet: true

- name: Refuse to replace the passwords of a cluster without TLS
  ansible.builtin.assert:
    that: not coronet_surveyed.digests['replication.conf'] or (coronet_secrets_path ~ '/admin.password') is exists
    fail_msg: This host has passwords, but {{ coronet_secrets_path }} has none. Set coronet_secrets to this cluster's directory.
    quiet: true
  when: not coronet_tls | bool

- name: Ask the running node
  ansible.builtin.import_tasks: ask.yml
  vars:
    coronet_process: "{{ coronet_surveyed }}"

- name: Note the host's state
  ansible.builtin.set_fact:
    coronet_host: "{{ coronet_surveyed | coronet_state(coronet_answer.stdout | default('')) | combine(coronet_identity) }}"
    coronet_new_package: "{{ coronet_surveyed.package_digest != coronet_control.stdout.split()[0] }}"
  vars:
    coronet_identity:
      name: "{{ inventory_hostname }}"
      started: "{{ coronet_started }}"
      choices: "{{ coronet_choices }}"

- name: Refuse settings that would cut the node off
  ansible.builtin.assert:
    that: coronet_problems == []
    fail_msg: "{{ coronet_problems | join(' ') }}"
    quiet: true
  vars:
    coronet_problems: "{{ coronet_host | coronet_obstacles(ansible_play_hosts | map('extract', hostvars, 'coronet_host') | list) }}"

- name: Prepare the secrets
  ansible.builtin.import_tasks: secrets.yml

- name: Check that the host keeps the cluster's data
  ansible.builtin.import_tasks: durability.yml

- name: Compare the host with the inventory
  ansible.builtin.import_tasks: compare.yml

- name: Name what the inventory removes
  ansible.builtin.import_tasks: removals.yml

# A member that is running waits for its turn in the rolling restart.
- name: Decide whether to start the node now
  ansible.builtin.set_fact:
    coronet_starts: "{{ not coronet_host.running or not coronet_host.member and (coronet_outdated or coronet_reloads) }}"

- name: Install and start the node
  ansible.builtin.include_tasks: node.yml
  when: coronet_starts and not ansible_check_mode

- name: Report a node that would be started
  ansible.builtin.debug:
    msg: The node would be installed, configured and started.
  changed_when: true
  when: coronet_starts and ansible_check_mode
