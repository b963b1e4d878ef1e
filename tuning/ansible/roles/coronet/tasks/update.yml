---
- name: Look at the cluster before changing a member
  when: coronet_seed != ''
  run_once: true
  delegate_to: localhost
  become: false
  block:
    # A member that this run has started may need a full sync.
    - name: Require a healthy cluster
      ansible.builtin.command:
        argv: "{{ coronet_cluster + ['check', coronet_seed] + coronet_login }}"
      register: coronet_health
      until: coronet_health.rc == 0
      retries: "{{ coronet_timeout_seconds | int // 2 if coronet_started_members | int > 0 and not ansible_check_mode else 2 }}"
      delay: 2
      changed_when: false
      check_mode: false
      vars:
        coronet_started_members: "{{ coronet_hosts | selectattr('member') | rejectattr('running') | list | length }}"

    - name: Plan the changes of membership
      ansible.builtin.import_tasks: plan.yml
      when: coronet_join == ''

    - name: Plan the join
      ansible.builtin.import_tasks: join_plan.yml
      when: coronet_join != ''

- name: Tune the host as far as that needs no link reset
  ansible.builtin.import_tasks: tune.yml
  vars:
    coronet_links: --keep-links
    coronet_hosts_serve: true
  when: coronet_tune | bool and not coronet_starts

# Before the restarts, since a hand-over needs the same users on all nodes.
- name: Load new users and certificates
  when: coronet_reloads and not coronet_starts and not ansible_check_mode
  block:
    - name: Note that the node must load its files, in case this run is interrupted
      ansible.builtin.file:
        path: /run/coronet/reload-needed
        state: directory
        mode: "0755"

    # In protected mode, a node refuses all other hosts from the moment that default has no password.
    - name: Leave protected mode before default loses its password
      when: coronet_default_user == 'nopass'
      block:
        - name: Turn protected mode off for an unplanned restart
          ansible.builtin.lineinfile:
            path: /etc/coronet/coronet.conf
            regexp: "^protected-mode "
            line: protected-mode no
          diff: false

        - name: Turn protected mode off in the running node
          ansible.builtin.command:
            argv: "{{ coronet_redis_cli + ['CONFIG', 'SET', 'protected-mode', 'no'] }}"
          changed_when: true
          delegate_to: localhost
          become: false

    - name: Copy the secrets
      ansible.builtin.import_tasks: files.yml
      vars:
        coronet_files: "{{ coronet_live_files }}"

    - name: Load the users and certificates
      ansible.builtin.command:
        argv: "{{ coronet_redis_cli + item }}"
      # Setting a TLS directive reads all TLS files again. Unlike SIGHUP, it reports a file that cannot be used.
      loop: [[CONFIG, SET, tls-cert-file, "{{ coronet_host.current['tls-cert-file'] }}"], [ACL, LOAD]]
      when: coronet_tls | bool or item[0] == 'ACL'
      changed_when: true
      delegate_to: localhost
      become: false

    - name: Note that the node has loaded its files
      ansible.builtin.file:
        path: /run/coronet/reload-needed
        state: absent

- name: Report files that would be loaded
  ansible.builtin.debug:
    msg: The node would load new users or certificates, without a restart.
  changed_when: true
  when: coronet_reloads and not coronet_starts and ansible_check_mode

- name: Report a node that needs a restart
  ansible.builtin.debug:
    msg: The node needs a rolling restart.
  changed_when: true
  when: coronet_outdated and not coronet_starts

- name: Begin a rolling restart
  when: coronet_due != [] and not ansible_check_mode
  run_once: true
  delegate_to: localhost
  become: false
  vars:
    coronet_due: >-
      {{ groups.coronet | map('extract', hostvars) | selectattr('coronet_outdated') | rejectattr('coronet_starts')
         | map(attribute='coronet_host') | list }}
  block:
    - name: Refuse a rolling restart that would include Redis nodes
      ansible.builtin.assert:
        that: coronet_join == '' or coronet_seed != '' and coronet_joining.strangers == []
        fail_msg: >-
          The nodes need a rolling restart, and the playbook does none while Redis nodes are members.
          Finish the migration with the earlier package and settings, and then remove coronet_join.
        quiet: true

    - name: Require that the playbook can restart every member
      ansible.builtin.assert:
        that: coronet_seed != '' and coronet_joining.strangers == []
        fail_msg: >-
          {{ 'The inventory lacks the members ' ~ coronet_joining.strangers | join(', ') ~ '. Add them, or use coronet cluster remove.'
             if coronet_seed else 'The cluster is half created. Finish that with the earlier package and settings.' }}
        quiet: true

    - name: Make a directory for the rolling restart
      ansible.builtin.tempfile:
        state: directory
        prefix: coronet-restart-
      register: coronet_restart_directory

    # --since skips the nodes that have started after all outdated ones, such as those that an interrupted run has done.
    - name: Start coronet cluster restart
      ansible.builtin.command:
        argv: >-
          {{ coronet_turns + ['start', coronet_restart_directory.path] + coronet_cluster
             + ['restart', coronet_seed, '--since', coronet_since | string] + coronet_patient_login }}
      vars:
        coronet_since: "{{ coronet_due | map(attribute='started') | map('int') | max }}"
      register: coronet_restart
      changed_when: true

    - name: Queue the hosts in the order of its plan
      ansible.builtin.add_host:
        name: "{{ (coronet_hosts | selectattr('node', 'eq', item) | first).name }}"
        groups: coronet_restarting
      loop: "{{ coronet_restart.stdout | default('') | regex_findall('(?m)^ +[0-9]+[.] Restart (\\S+): ') }}"
