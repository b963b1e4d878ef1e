---
- name: Run the proxy for Memcached clients
  when: coronet_memcached_port | int > 0
  block:
    - name: Write the proxy's options
      ansible.builtin.template:
        src: proxy.env.j2
        dest: /etc/coronet/proxy.env
        mode: "0600"
      # A file that is taken over may hold a password.
      diff: false

    - name: Enable the proxy
      ansible.builtin.systemd:
        name: coronet-proxy.service
        enabled: true
      when: not ansible_check_mode

    - name: Look for a proxy that is stopped or outdated
      ansible.builtin.shell: >-
        grep -qszx ANSIBLE_STAMP={{ coronet_proxy_stamp }} "/proc/$(systemctl show --property=MainPID --value coronet-proxy.service)/environ"
      register: coronet_proxy_current
      changed_when: coronet_proxy_current.rc != 0
      failed_when: false
      check_mode: false

    - name: Restart the proxy, on one host at a time
      ansible.builtin.systemd:
        name: coronet-proxy.service
        state: restarted
      throttle: 1
      when: coronet_proxy_current.rc != 0 and not ansible_check_mode

- name: Remove the proxy that an earlier run has set up
  when: coronet_memcached_port | int == 0 and coronet_host.proxy_owner == 'playbook'
  block:
    - name: Stop the proxy
      ansible.builtin.systemd:
        name: coronet-proxy.service
        state: stopped
        enabled: false

    - name: Remove the proxy's options
      ansible.builtin.file:
        path: /etc/coronet/proxy.env
        state: absent
