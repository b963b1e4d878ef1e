---
# Changes nothing. All hosts pass these checks before any of them is changed.
- name: Work out what the inventory removes
  ansible.builtin.set_fact:
    coronet_removals: >-
      {{ coronet_host | coronet_removals(coronet_changes.stdout | default('{}') | from_json,
                                         coronet_all_users | list, coronet_remove_users,
                                         reloads=coronet_reloads | bool, restarts=coronet_restarts | bool) }}
  vars:
    # The rolling restart for one member can include any other.
    coronet_restarts: >-
      {{ coronet_outdated or not coronet_host.running
         or coronet_host.member and ansible_play_hosts | map('extract', hostvars) | selectattr('coronet_outdated')
            | map(attribute='coronet_host') | selectattr('member') | selectattr('running') | list != [] }}

- name: Report the users and settings that the inventory removes or changes
  ansible.builtin.debug:
    msg: "{{ coronet_removals.lines }}"
  changed_when: true
  when: coronet_removals.lines != []

- name: Require consent to remove a user that has connections
  ansible.builtin.assert:
    that: coronet_removals.unconsented == []
    fail_msg: >-
      This run would remove users that are in use, and close their connections: {{ coronet_removals.unconsented | join(', ') }}.
      coronet_users replaces the default users, so list every user there; default needs coronet_default_user.
      To remove these, name them in coronet_remove_users,
      or add -e coronet_remove_users={{ coronet_removals.unconsented | join(',') }}
    quiet: true

- name: Require that the nodes still accept each other's present login
  ansible.builtin.assert:
    that: coronet_host.digests['replication.conf'] in [''] + (coronet_credentials.stdout | from_json).logins
    fail_msg: >-
      replication.password lacks the password with which this node logs in to its primary, so replication would break.
      Keep that password as a further line until a run has restarted the nodes with the new one.
      After a join, keep the password and rules of coronet_join_user until a run without coronet_join has restarted the nodes.
    quiet: true
  when: coronet_host.member and coronet_host.running
