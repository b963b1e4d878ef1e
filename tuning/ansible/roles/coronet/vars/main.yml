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

# An empty list leaves a directive out.
coronet_plain_settings:
  port: 6379
  tls-port: []
  tls-cert-file: []
  tls-key-file: []
  tls-ca-cert-file: []
  tls-auth-clients: []
  tls-cluster: []
  tls-replication: []
coronet_core_port_settings: >-
  {{ {'core-ports': true, ('tls-core-port-base' if coronet_tls | bool else 'core-port-base'): coronet_core_port_base} }}
# While default has no password, protected mode would refuse the clients, the other nodes and the playbook.
coronet_chosen_settings: >-
  {{ ({} if coronet_tls | bool else coronet_plain_settings)
     | combine(coronet_core_port_settings if coronet_core_port_base | int > 0 else {})
     | combine({'tls-expected-peer-name': coronet_peer_name} if coronet_peer_name else {})
     | combine({'protected-mode': false} if coronet_default_user == 'nopass' else {}) }}

# The variables that must be the same on all hosts.
coronet_choices:
  coronet_tls: "{{ coronet_tls | bool }}"
  coronet_peer_name: "{{ coronet_peer_name }}"
  coronet_default_user: "{{ coronet_default_user }}"
  coronet_default_user_rules: "{{ coronet_default_user_rules }}"
  coronet_memcached_port: "{{ coronet_memcached_port | string }}"
  coronet_join: "{{ coronet_join }}"
  coronet_join_user: "{{ coronet_join_user }}"

coronet_own_users:
  admin: "~* &* +@all"
  replication: "~* +psync +replconf +ping +select +wait +waitaof +@write +tag.apply +cluster|myid +cluster|syncslots"
# A proxy with a password would make its clients log in, so it reads the cluster's state as default.
coronet_proxy_rules: "{{ ' +info +cluster|info +cluster|nodes' if coronet_memcached_port | int > 0 else '' }}"
coronet_all_users: >-
  {{ coronet_users | combine(coronet_own_users)
     | combine({} if coronet_default_user == 'disabled' else {'default': coronet_default_user_rules | trim ~ coronet_proxy_rules}) }}

coronet_package_path: "{{ [inventory_dir, coronet_package | expanduser] | path_join }}"
coronet_secrets_path: "{{ [inventory_dir, coronet_secrets | expanduser] | path_join }}"

# By its name in /etc/coronet, each file that a running node can load again, and its source in the secrets directory.
coronet_live_files: "{{ (coronet_tls_files if coronet_tls | bool else {}) | combine({'users.acl': 'users.acl'}) }}"
coronet_tls_files:
  ca.crt: ca.crt
  node.crt: "{{ coronet_address }}.crt"
  node.key: "{{ coronet_address }}.key"
coronet_digests: "{{ (coronet_credentials.stdout | from_json).digests }}"
coronet_new_login: "{{ coronet_host.digests['replication.conf'] != coronet_digests['replication.conf'] }}"

# No variable holds a password, so no verbosity can print one: as-admin reads it from its file.
coronet_as_admin: [sh, "{{ role_path }}/files/as-admin", "{{ coronet_secrets_path }}"]
coronet_tls_options: [--tls, --cacert, "{{ coronet_secrets_path }}/ca.crt"]
coronet_transport: "{{ coronet_tls_options if coronet_tls | bool else [] }}"
coronet_redis_cli: >-
  {{ coronet_as_admin + ['redis-cli', '-e', '-h', coronet_address, '-p', coronet_host.port, '--user', 'admin'] + coronet_transport }}
# `coronet cluster` has one login for all members, and Redis nodes lack the playbook's users.
coronet_cluster_user: "{{ coronet_join_user if coronet_join else 'admin' }}"
coronet_logs_in: "{{ coronet_cluster_user != 'default' or coronet_default_user != 'nopass' }}"
coronet_as_cluster_user: [sh, "{{ role_path }}/files/as-admin", --user, "{{ coronet_cluster_user }}", "{{ coronet_secrets_path }}"]
coronet_login: "{{ coronet_transport + (['--user', coronet_cluster_user] if coronet_logs_in | bool else []) }}"
coronet_with_login: "{{ coronet_as_cluster_user if coronet_logs_in | bool else ['env', '-u', 'REDISCLI_AUTH'] }}"
coronet_cluster: "{{ coronet_with_login + ['coronet', 'cluster'] }}"
coronet_patient_login: "{{ coronet_login + ['--timeout', coronet_timeout_seconds | string] }}"
coronet_turns: [sh, "{{ role_path }}/files/turns"]

coronet_survey_program: "{{ lookup('ansible.builtin.file', 'survey.py') }}"
coronet_configuration_text: "{{ lookup('ansible.builtin.template', 'coronet.conf.j2') }}"

coronet_hosts: "{{ groups.coronet | map('extract', hostvars, 'coronet_host') | list }}"
# A node that knows the owners of all slots. Empty until the cluster has been created.
coronet_seed: "{{ coronet_hosts | selectattr('knows_all_slots') | map(attribute='node') | first | default('') }}"
coronet_proxy_options: >-
  {{ ['--bind', coronet_address, '--port', coronet_proxy_port, '--memcached-port', coronet_memcached_port, '--cluster', coronet_host.node]
     + (['--tls', '--cacert', coronet_host.wanted['tls-ca-cert-file']] if coronet_tls | bool else []) }}
# A running proxy with another stamp in its environment has other options, another program or other CAs.
coronet_proxy_stamp: >-
  {{ [coronet_proxy_options | join(' '), coronet_control.stdout.split()[0], coronet_digests['ca.crt']] | join(' ') | hash('sha256') }}
coronet_tune_arguments: "{{ ['--persist'] + coronet_layout_options + coronet_tune_options }}"
