---
- name: Copy the certificates and users
  ansible.builtin.copy:
    src: "{{ coronet_secrets_path }}/{{ item.value }}"
    dest: /etc/coronet/{{ item.key }}
    owner: coronet
    group: coronet
    mode: "0640"
    validate: "{{ 'coronet node --check-config --aclfile %s' if item.key == 'users.acl' else omit }}"
  loop: "{{ coronet_files | dict2items }}"
  diff: false
  when: coronet_host.digests[item.key] != coronet_digests[item.value]
