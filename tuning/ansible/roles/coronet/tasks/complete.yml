---
- name: Complete the cluster from the control machine
  run_once: true
  delegate_to: localhost
  become: false
  vars:
    coronet_nodes: "{{ coronet_hosts | map(attribute='node') | list }}"
    coronet_create: >-
      {{ coronet_cluster + ['create'] + coronet_nodes
         + ['--replicas', coronet_replicas | string, '--placement', coronet_placement or 'ring'] + coronet_login }}
    coronet_any_node: "{{ coronet_join or coronet_seed or coronet_nodes[0] }}"
    coronet_creates: "{{ coronet_seed == '' and coronet_join == '' }}"
    # Redis and Coronet members differ in their users, settings and versions, and each difference is a warning.
    coronet_strictness: "{{ [] if ansible_check_mode or coronet_join else ['--strict'] }}"
    coronet_consent: "{{ '--dry-run' if ansible_check_mode else '--yes' }}"
    # It exists from before new shards join until they have their share of the slots.
    coronet_rebalance_note: "{{ coronet_secrets_path }}/rebalance-needed"
  block:
    - name: Wait for the end of the rolling restart
      ansible.builtin.command:
        argv: "{{ coronet_turns + ['end', coronet_restart_directory.path] }}"
      changed_when: false
      when: groups.coronet_restarting is defined

    - name: Create the cluster
      when: coronet_creates | bool and not ansible_check_mode
      block:
        # It is easier to correct the inventory now than to reshape a cluster.
        - name: Require a layout without warnings
          ansible.builtin.command:
            argv: "{{ coronet_create + ['--dry-run'] }}"
          register: coronet_layout
          changed_when: false
          failed_when: coronet_layout.rc != 0 or 'Warning' in coronet_layout.stdout ~ coronet_layout.stderr

        - name: Join the nodes
          ansible.builtin.command:
            argv: "{{ coronet_create }}"
          changed_when: true

    - name: Report a cluster that would be created
      ansible.builtin.debug:
        msg: A cluster of {{ coronet_nodes | join(', ') }} would be created.
      changed_when: true
      when: coronet_creates | bool and ansible_check_mode

    - name: Join the Redis Cluster
      ansible.builtin.import_tasks: join.yml
      when: coronet_join != ''

    - name: Grow the cluster
      when: coronet_seed != '' and coronet_join == ''
      block:
        - name: Plan the changes of membership
          ansible.builtin.import_tasks: plan.yml

        - name: Report members that the inventory lacks
          ansible.builtin.debug:
            msg: "{{ coronet_joining.strangers | join(', ') }}: not in the inventory, and left in the cluster."
          when: coronet_joining.strangers != []

        - name: Note that slots must move, in case this run is interrupted
          ansible.builtin.copy:
            content: ""
            dest: "{{ coronet_rebalance_note }}"
            mode: "0600"
          when: coronet_joining.moves_slots

        - name: Report hosts that would join
          ansible.builtin.debug:
            msg: coronet cluster add {{ item | join(' ') }}
          loop: "{{ coronet_joining.additions | default([]) if ansible_check_mode else [] }}"
          changed_when: true

        # A loop of commands would go on after a failure.
        - name: Add the new hosts
          ansible.builtin.include_tasks: add.yml
          loop: "{{ [] if ansible_check_mode else coronet_joining.additions | default([]) }}"

        - name: Move slots to the new shards
          when: coronet_rebalance_note is exists
          block:
            - name: Rebalance the slots
              ansible.builtin.command:
                argv: >-
                  {{ coronet_cluster + ['rebalance', coronet_seed, '--yes', '--rate', coronet_rebalance_rate | string]
                     + coronet_patient_login }}
              changed_when: true

            - name: Note that the slots have moved
              ansible.builtin.file:
                path: "{{ coronet_rebalance_note }}"
                state: absent

        - name: Spread the primaries over the zones
          ansible.builtin.command:
            argv: "{{ coronet_cluster + ['rebalance', coronet_seed, '--by', 'zone', coronet_consent] + coronet_patient_login }}"
          register: coronet_spread
          changed_when: "'Hand over' in coronet_spread.stdout"
          check_mode: false

    # Some health conditions outlast their cause by up to a minute. In check mode, the changes above may be the cure for a warning.
    - name: Run coronet cluster check --strict
      ansible.builtin.command:
        argv: "{{ coronet_cluster + ['check', coronet_any_node] + coronet_strictness + coronet_login }}"
      register: coronet_check
      until: coronet_check.rc == 0
      retries: 15
      delay: 5
      changed_when: false
      check_mode: false
      when: not (coronet_creates | bool and ansible_check_mode)

    - name: Show the result
      ansible.builtin.debug:
        var: coronet_check.stdout_lines
      when: coronet_check is not skipped
