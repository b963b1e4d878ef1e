---
# Brings one host up to date and restarts its node. guard.yml precedes each step that can interrupt a running node.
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

- name: Require that the cluster can do without this host's link
  ansible.builtin.include_tasks: guard.yml
  when: coronet_tune | bool and coronet_allow_link_reset | bool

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

# A directory that exists keeps its owner. If the node cannot write there, the check below says so.
- name: Make the directories that the settings name
  ansible.builtin.command:
    argv: [install, -d, -o, coronet, -g, coronet, -m, "0750", "{{ item }}"]
    creates: "{{ item }}"
  # Of the directories in /run, only the service's own would be there again after a boot.
  loop: "{{ coronet_host.directories | reject('match', '(/var)?/run/(?!coronet$)') | list }}"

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
      runuser -u coronet -- coronet node /etc/coronet/coronet.conf.next --check-config
      runuser -u coronet -- coronet doctor /etc/coronet/coronet.conf.next
      [ "$(systemctl show --property=MainPID --value coronet.service)" = 0 ] || mkdir -p /run/coronet/restart-needed
      mv /etc/coronet/coronet.conf.next /etc/coronet/coronet.conf
    # Relative paths mean what they will mean to the service.
    chdir: /var/lib/coronet
  changed_when: true

- name: Allow time for the snapshot at a stop
  ansible.builtin.copy:
    src: stop-timeout.conf
    dest: /etc/systemd/system/coronet.service.d/
    mode: "0644"
    directory_mode: "0755"

- name: Let the service write to the directories that the settings name
  ansible.builtin.template:
    src: directories.conf.j2
    dest: /etc/systemd/system/coronet.service.d/directories.conf
    mode: "0644"

- name: Enable the service
  ansible.builtin.systemd:
    name: coronet.service
    enabled: true
    daemon_reload: true

- name: Require that the cluster can do without this node
  ansible.builtin.include_tasks: guard.yml
  when: coronet_host.running

# A node that was stopped at the survey is only started, because systemd may have brought it back since. Unlike the module, systemctl
# also waits for a service that is between two attempts.
- name: Restart the node  # noqa: command-instead-of-module
  ansible.builtin.command: systemctl {{ 'restart' if coronet_host.running else 'start' }} coronet.service
  changed_when: true
