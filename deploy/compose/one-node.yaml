# docker build -f deploy/image/Dockerfile -t odradek .
# docker compose -f deploy/compose/one-node.yaml up
# Clients on the host connect to localhost:9092, and other containers to odradek:19092. The console is at http://localhost:9644.
services:
  odradek:
    image: odradek
    pull_policy: never
    restart: unless-stopped
    stop_grace_period: 15m
    # For example 512m. The node derives its memory budgets from the limit; 0 means none.
    mem_limit: ${ODRADEK_MEMORY_LIMIT:-0}
    ulimits:
      nofile: 100000
    # The listeners accept every client, so they are published on loopback only.
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data:/var/lib/kafka/data
    healthcheck:
      test: [CMD, /etc/kafka/docker/health, ready]
      interval: 5s
      start_period: 5m
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@odradek:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_LISTENERS: EXTERNAL://:9092,INTERNAL://:19092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: EXTERNAL://localhost:9092,INTERNAL://odradek:19092,CONTROLLER://odradek:9093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: EXTERNAL:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      # A browser on the host does not connect from the container's loopback. This setting gives full access to everyone who reaches port 9644,
      # including the other containers on the network, so keep that port published on 127.0.0.1.
      KAFKA_ODRADEK_CONSOLE_ALLOW_REMOTE_ANONYMOUS: 'true'

volumes:
  data:
