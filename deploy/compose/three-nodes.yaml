# docker build -f deploy/image/Dockerfile -t odradek .
# docker compose -f deploy/compose/three-nodes.yaml up
# Clients on the host connect to localhost:9092, 9094 or 9096, and other containers to odradek-1:19092, odradek-2:19092 or odradek-3:19092.
# Each node serves the console, at http://localhost:9644, 9645 or 9646.
# The listeners accept every client, so they are published on loopback only.
x-node: &node
  image: odradek
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 15m
  # For example 512m. The node derives its memory budgets from the limit; 0 means none.
  mem_limit: ${ODRADEK_MEMORY_LIMIT:-0}
  ulimits:
    nofile: 100000
  healthcheck:
    test: [CMD, /etc/kafka/docker/health, ready]
    interval: 5s
    start_period: 5m

x-environment: &environment
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@odradek-1:9093,2@odradek-2:9093,3@odradek-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: EXTERNAL:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  KAFKA_ODRADEK_REPLICA_REPAIR_DELAY_MS: 900000
  # A browser on the host does not connect from the container's loopback. This setting gives full access to everyone who reaches port 9644,
  # including the other containers on the network, so keep that port published on 127.0.0.1.
  KAFKA_ODRADEK_CONSOLE_ALLOW_REMOTE_ANONYMOUS: 'true'

services:
  odradek-1:
    <<: *node
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data-1:/var/lib/kafka/data
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: EXTERNAL://:9092,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9092,INTERNAL://odradek-1:19092,CONTROLLER://odradek-1:9093

  odradek-2:
    <<: *node
    ports:
      - 127.0.0.1:9094:9094
      - 127.0.0.1:9645:9644
    volumes:
      - data-2:/var/lib/kafka/data
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: EXTERNAL://:9094,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9094,INTERNAL://odradek-2:19092,CONTROLLER://odradek-2:9093

  odradek-3:
    <<: *node
    ports:
      - 127.0.0.1:9096:9096
      - 127.0.0.1:9646:9644
    volumes:
      - data-3:/var/lib/kafka/data
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: EXTERNAL://:9096,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9096,INTERNAL://odradek-3:19092,CONTROLLER://odradek-3:9093

volumes:
  data-1:
  data-2:
  data-3:
