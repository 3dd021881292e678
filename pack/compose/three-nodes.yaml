# Three nodes without authentication, for development. Each is a broker and a controller. See doc/kubernetes.md.
#
#   docker compose -f pack/compose/three-nodes.yaml up --wait
#
# Clients on this machine use localhost:9092,localhost:9192,localhost:9292. Clients in other services of this project
# use rookery-1:19092,rookery-2:19092,rookery-3:19092.
name: rookery-three-nodes

x-node: &node
  build: {context: ../.., dockerfile: pack/Containerfile}
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:9644/health/ready"]
    interval: 3s
    timeout: 5s
    start_period: 5m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 1m

x-environment: &environment
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@rookery-1:9093,2@rookery-2:9093,3@rookery-3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_ROOKERY_HTTP_LISTENERS: ":9644"

services:
  rookery-1:
    <<: *node
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://rookery-1:19092,CONTROLLER://rookery-1:9093
  rookery-2:
    <<: *node
    ports: ["127.0.0.1:9192:9092", "127.0.0.1:9645:9644"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9192,INTERNAL://rookery-2:19092,CONTROLLER://rookery-2:9093
  rookery-3:
    <<: *node
    ports: ["127.0.0.1:9292:9092", "127.0.0.1:9646:9644"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9292,INTERNAL://rookery-3:19092,CONTROLLER://rookery-3:9093

volumes:
  data-1:
  data-2:
  data-3:
