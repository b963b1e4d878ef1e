---
# coronet_links is --allow-link-reset or --keep-links.
- name: Stop irqbalance, which would move the interrupts again
  ansible.builtin.systemd:
    name: irqbalance.service
    state: stopped
    enabled: false
  when: coronet_host.irqbalance

- name: Check the tuning
  ansible.builtin.command:
    argv: "{{ ['coronet-tune', 'check', coronet_links] + coronet_tune_arguments }}"
  register: coronet_tuning
  changed_when: coronet_tuning.rc == 1
  failed_when: coronet_tuning.rc not in [0, 1] or coronet_tuning.stdout == ''
  check_mode: false

# In the background, so that it outlives the connection. Some drivers also pause the link for other changes, so hosts that serve the
# cluster take this step one at a time.
- name: Tune the kernel, the NICs and their interrupts
  ansible.builtin.command:
    argv: "{{ ['coronet-tune', 'apply', coronet_links] + coronet_tune_arguments }}"
  async: 300
  poll: 1
  throttle: "{{ 1 if coronet_hosts_serve | default(false) else 0 }}"
  register: coronet_applied
  changed_when: true
  when: coronet_tuning.rc == 1 and not ansible_check_mode

- name: Show the changes that a driver has refused
  ansible.builtin.debug:
    msg: "{{ coronet_refused }}"
  vars:
    coronet_refused: "{{ coronet_applied.stdout_lines | default([]) | select('match', ' +skipped .* -> .*; ') | map('trim') | list }}"
  when: coronet_refused != []

# Also if nothing was applied just now, since an interrupted run may have left changes unconfirmed.
- name: Keep the changes that have reset a link
  when: coronet_links == '--allow-link-reset'
  block:
    # If this fails, the host undoes the changes after 120 seconds.
    - name: Reach the host again
      ansible.builtin.wait_for_connection:
        timeout: 90

    - name: Confirm the changes
      ansible.builtin.command: coronet-tune confirm
      register: coronet_confirmed
      changed_when: coronet_confirmed.rc == 0
      failed_when: coronet_confirmed.rc != 0 and ('nothing waits' not in coronet_confirmed.stdout or coronet_has_reset | bool)
      vars:
        coronet_has_reset: "{{ 'tune confirm' in coronet_applied.stdout | default('') }}"

    - name: Show what the network configuration needs
      ansible.builtin.debug:
        msg: "{{ coronet_applied.stdout_lines | select('search', 'systemd.link|^ {11}') | map('trim') | list }}"
      when: "'systemd.link' in coronet_applied.stdout | default('')"
