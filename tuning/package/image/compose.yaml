# Three primaries, three replicas and a proxy on one host. Applications connect to the proxy, on 127.0.0.1:6379.
#
#   export CORONET_PASSWORD=a-long-secret
#   docker compose up --detach
#
# CORONET_IMAGE names the image. CORONET_NETWORK gives the first three bytes of the nodes' addresses.
name: coronet

x-common: &common
  image: ${CORONET_IMAGE:-localhost/coronet:latest}
  pull_policy: never
  environment:
    REDISCLI_AUTH: ${CORONET_PASSWORD:?set it to the password that the cluster should have}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *common
  command:
    - node
    - --cluster-enabled
    - "yes"
    - --appendonly
    - "yes"
    - --maxmemory
    - 256mb
    - --maxmemory-policy
    - allkeys-lru
    - --requirepass
    - ${CORONET_PASSWORD}
    - --masterauth
    - ${CORONET_PASSWORD}
  # The nodes share this host, so each runs one core.
  cpus: 1
  restart: unless-stopped
  stop_grace_period: 1m

# Members remember each other by address, so the addresses are fixed.
services:
  node1:
    <<: *node
    volumes: ["node1:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.11"}}
  node2:
    <<: *node
    volumes: ["node2:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.12"}}
  node3:
    <<: *node
    volumes: ["node3:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.13"}}
  node4:
    <<: *node
    volumes: ["node4:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.14"}}
  node5:
    <<: *node
    volumes: ["node5:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.15"}}
  node6:
    <<: *node
    volumes: ["node6:/data"]
    networks: {default: {ipv4_address: "${CORONET_NETWORK:-172.29.63}.16"}}

  # Joins the nodes, and leaves a mark in its volume so that it does so only once.
  create:
    <<: *common
    entrypoint: [bash, -ec]
    command:
      - test -e created || { coronet cluster create ${CORONET_NETWORK:-172.29.63}.{11..16}:6379 --replicas 1; touch created; }
    volumes: ["create:/data"]
    healthcheck: {disable: true}
    depends_on:
      node1: {condition: service_healthy}
      node2: {condition: service_healthy}
      node3: {condition: service_healthy}
      node4: {condition: service_healthy}
      node5: {condition: service_healthy}
      node6: {condition: service_healthy}

  proxy:
    <<: *common
    command: >-
      proxy --port 6379 --bind 0.0.0.0
      --cluster ${CORONET_NETWORK:-172.29.63}.11:6379
      --cluster ${CORONET_NETWORK:-172.29.63}.12:6379
      --cluster ${CORONET_NETWORK:-172.29.63}.13:6379
    ports: ["127.0.0.1:6379:6379"]
    restart: unless-stopped
    depends_on:
      create: {condition: service_completed_successfully}

networks:
  default:
    ipam:
      config:
        - subnet: ${CORONET_NETWORK:-172.29.63}.0/24
          ip_range: ${CORONET_NETWORK:-172.29.63}.128/25

volumes: {node1: {}, node2: {}, node3: {}, node4: {}, node5: {}, node6: {}, create: {}}
