# PostgreSQL, one node and a Connect worker that captures a table, for development. See doc/connect.md.
#
#   docker compose -f pack/compose/postgres.yaml up --wait
#   docker compose -f pack/compose/postgres.yaml exec rookery rookery console-consumer \
#       --bootstrap-server rookery:19092 --topic shop.public.orders --from-beginning --max-messages 1
name: rookery-postgres

services:
  rookery:
    extends: {file: single-node.yaml, service: rookery}

  postgres:
    image: docker.io/library/postgres:18
    command: [postgres, --wal_level=logical]
    environment: {POSTGRES_PASSWORD: example}
    volumes: ["database:/var/lib/postgresql"]
    configs: [{source: schema, target: /docker-entrypoint-initdb.d/shop.sql}]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      interval: 3s
      start_period: 1m

  connect:
    build: {context: ../.., dockerfile: pack/Containerfile}
    command: [rookery, connect, --env, /etc/shop.properties]
    depends_on:
      rookery: {condition: service_healthy}
      postgres: {condition: service_healthy}
    configs: [{source: connector, target: /etc/shop.properties}]
    environment:
      BOOTSTRAP_SERVERS: rookery:19092
      GROUP_ID: connect
      CONFIG_STORAGE_TOPIC: connect-configs
      OFFSET_STORAGE_TOPIC: connect-offsets
      STATUS_STORAGE_TOPIC: connect-status
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:8083/health"]
      interval: 3s
      start_period: 1m
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped

configs:
  schema:
    content: |
      CREATE TABLE orders (id serial PRIMARY KEY, item text);
      INSERT INTO orders (item) VALUES ('first');
  connector:
    content: |
      name=shop
      connector.class=io.debezium.connector.postgresql.PostgresConnector
      database.hostname=postgres
      # This server has no certificate, and only this project's containers are on its network.
      database.sslmode=disable
      database.user=postgres
      database.password=example
      database.dbname=postgres
      plugin.name=pgoutput
      topic.prefix=shop
      table.include.list=public.orders
      publication.autocreate.mode=filtered

volumes:
  data:
  database:
