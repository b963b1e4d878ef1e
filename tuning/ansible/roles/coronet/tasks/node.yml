---
# Brings one host up to date and restarts its node. The node must not be serving any slot.
- name: Install the package
  when: coronet_new_package
  block:
    - name: Make the playbook's directory
      ansible.builtin.file:
        path: /var/lib/coronet-ansible
        state: directory
        mode: "0755"

    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ coronet_package_path }}"
        dest: /var/lib/coronet-ansible/coronet.deb
        mode: "0644"
      diff: false

    - name: Update the package lists
      ansible.builtin.command: apt-get update -q  # noqa: command-instead-of-module
      changed_when: true

    # The apt module skips a new build that has the installed version. SYSTEMD_OFFLINE keeps the package from restarting the node
    # before the checks below.
    - name: Install the package and what it needs  # noqa: command-instead-of-module
      ansible.builtin.command: >-
        apt-get install -y -q --reinstall --allow-downgrades --no-remove --install-recommends
        -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=300 /var/lib/coronet-ansible/coronet.deb
      environment:
        DEBIAN_FRONTEND: noninteractive
        SYSTEMD_OFFLINE: "1"
      changed_when: true

- name: Tune the host
  ansible.builtin.import_tasks: tune.yml
  vars:
    coronet_links: "{{ '--allow-link-reset' if coronet_allow_link_reset | bool else '--keep-links' }}"
  when: coronet_tune | bool

- name: Ask the tuning tools
  ansible.builtin.import_tasks: advice.yml

- name: Note that the node needs a restart for its new secrets, in case this run is interrupted
  ansible.builtin.shell: "[ ! -d /run/coronet ] || mkdir -p /run/coronet/restart-needed"
  changed_when: true
  when: coronet_host.running and (coronet_new_login | bool or coronet_reloads)

- name: Copy the secrets
  ansible.builtin.import_tasks: files.yml
  vars:
    coronet_files: "{{ coronet_live_files | combine({'replication.conf': 'replication.conf'}) }}"

- name: Write the next configuration
  ansible.builtin.template:
    src: coronet.conf.j2
    dest: /etc/coronet/coronet.conf.next
    owner: coronet
    group: coronet
    mode: "0640"
  diff: false

- name: Check the configuration and the host, and put the configuration in place
  ansible.builtin.shell:
    cmd: |
      set -e
      runuser -u coronet -- coronet node coronet.conf.next --check-config
      runuser -u coronet -- coronet doctor coronet.conf.next
      [ ! -d /run/coronet ] || mkdir -p /run/coronet/restart-needed
      mv coronet.conf.next coronet.conf
    chdir: /etc/coronet
  changed_when: true

- name: Allow time for the snapshot at a stop
  ansible.builtin.copy:
    src: stop-timeout.conf
    dest: /etc/systemd/system/coronet.service.d/
    mode: "0644"
    directory_mode: "0755"

- name: Restart the node
  ansible.builtin.systemd:
    name: coronet.service
    state: restarted
    enabled: true
    daemon_reload: true
