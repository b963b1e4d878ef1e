---
coronet_base_settings:
  bind: "{{ coronet_address }}"
  bind-source-addr: "{{ coronet_address }}"
  cluster-announce-ip: "{{ coronet_address }}"
  port: 0
  tls-port: 6379
  metrics-port: 9121
  tls-cert-file: /etc/coronet/node.crt
  tls-key-file: /etc/coronet/node.key
  tls-ca-cert-file: /etc/coronet/ca.crt
  tls-auth-clients: false
  tls-cluster: true
  tls-replication: true
  aclfile: /etc/coronet/users.acl
  dir: /var/lib/coronet
  cluster-enabled: true
  cluster-require-full-coverage: false
  availability-zone: "{{ coronet_zone }}"
  shutdown-on-sigterm: failover
  maxmemory: "{{ coronet_maxmemory }}"
  maxmemory-policy: allkeys-s3fifo
  repl-backlog-size: 1gb
  save: 3600 1

coronet_own_users:
  admin: "~* &* +@all"
  replication: "~* +psync +replconf +ping +select +wait +waitaof +@write +tag.apply +cluster|myid +cluster|syncslots"

coronet_package_path: "{{ [inventory_dir, coronet_package | expanduser] | path_join }}"
coronet_secrets_path: "{{ [inventory_dir, coronet_secrets | expanduser] | path_join }}"

# By its name in /etc/coronet, each file that a running node can load again, and its source in the secrets directory.
coronet_live_files:
  ca.crt: ca.crt
  node.crt: "{{ coronet_address }}.crt"
  node.key: "{{ coronet_address }}.key"
  users.acl: users.acl
coronet_digests: "{{ (coronet_credentials.stdout | from_json).digests }}"
coronet_new_login: "{{ coronet_host.digests['replication.conf'] != coronet_digests['replication.conf'] }}"

# No variable holds a password, so no verbosity can print one: as-admin reads it from its file.
coronet_as_admin: [sh, "{{ role_path }}/files/as-admin", "{{ coronet_secrets_path }}"]
coronet_login: [--tls, --cacert, "{{ coronet_secrets_path }}/ca.crt", --user, admin]
coronet_cluster: "{{ coronet_as_admin + ['coronet', 'cluster'] }}"
coronet_patient_login: "{{ coronet_login + ['--timeout', coronet_timeout_seconds | string] }}"
coronet_turns: [sh, "{{ role_path }}/files/turns"]

coronet_survey_program: "{{ lookup('ansible.builtin.file', 'survey.py') }}"
coronet_configuration_text: "{{ lookup('ansible.builtin.template', 'coronet.conf.j2') }}"

coronet_hosts: "{{ groups.coronet | map('extract', hostvars, 'coronet_host') | list }}"
# A node that knows the owners of all slots. Empty until the cluster has been created.
coronet_seed: "{{ coronet_hosts | selectattr('knows_all_slots') | map(attribute='node') | first | default('') }}"
coronet_tune_arguments: "{{ ['--persist'] + coronet_layout_options + coronet_tune_options }}"
