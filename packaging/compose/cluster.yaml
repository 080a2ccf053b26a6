# Three brokers with MinIO, Prometheus and Grafana, for trying things out: the passwords are public.
#
#   clients on this machine   localhost:19092,localhost:29092,localhost:39092
#   other containers          broker-1:9092,broker-2:9092,broker-3:9092
#   console                   http://localhost:19644/
#   Grafana                   http://localhost:3000/
name: strandline-cluster

x-settings: &settings
  STRANDLINE_LISTENERS: CONTAINERS://:9092,HOST://:9093
  STRANDLINE_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
  STRANDLINE_CLUSTER_LISTENER: ":9192"
  STRANDLINE_CLUSTER_JOIN: s3://strandline/cluster?endpoint=http://minio:9000&region=us-east-1
  STRANDLINE_TIER_URL: s3://strandline/tier?endpoint=http://minio:9000&region=us-east-1
  STRANDLINE_TIER_CREATE_BUCKET: "true"
  STRANDLINE_DEFAULT_REPLICATION_FACTOR: "3"
  STRANDLINE_MIN_INSYNC_REPLICAS: "2"
  STRANDLINE_CONSOLE_HOSTS: localhost,127.0.0.1
  STRANDLINE_MEMORY: 512MiB
  STRANDLINE_JOURNAL_PREALLOC: 256MiB
  STRANDLINE_METADATA_RESERVE: 64MiB
  AWS_ACCESS_KEY_ID: strandline
  AWS_SECRET_ACCESS_KEY: strandline-secret

x-broker: &broker
  image: ${STRANDLINE_IMAGE:-strandline:0.9.0}
  depends_on: [minio]
  restart: on-failure
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, strandline, topic, list]
    interval: 5s
    start_period: 1m

services:
  broker-1:
    <<: *broker
    build: {context: ../.., target: strandline}
    environment:
      <<: *settings
      STRANDLINE_CLUSTER_SLOT: broker-1
      STRANDLINE_CLUSTER_ADVERTISED_LISTENER: broker-1:9192
      STRANDLINE_ADVERTISED_LISTENERS: CONTAINERS://broker-1:9092,HOST://localhost:19092
    ports:
      - 127.0.0.1:19092:9093
      - 127.0.0.1:19644:9644
    volumes:
      - broker-1:/var/lib/strandline

  broker-2:
    <<: *broker
    pull_policy: never # broker-1 builds or pulls it
    environment:
      <<: *settings
      STRANDLINE_CLUSTER_SLOT: broker-2
      STRANDLINE_CLUSTER_ADVERTISED_LISTENER: broker-2:9192
      STRANDLINE_ADVERTISED_LISTENERS: CONTAINERS://broker-2:9092,HOST://localhost:29092
    ports:
      - 127.0.0.1:29092:9093
      - 127.0.0.1:29644:9644
    volumes:
      - broker-2:/var/lib/strandline

  broker-3:
    <<: *broker
    pull_policy: never # broker-1 builds or pulls it
    environment:
      <<: *settings
      STRANDLINE_CLUSTER_SLOT: broker-3
      STRANDLINE_CLUSTER_ADVERTISED_LISTENER: broker-3:9192
      STRANDLINE_ADVERTISED_LISTENERS: CONTAINERS://broker-3:9092,HOST://localhost:39092
    ports:
      - 127.0.0.1:39092:9093
      - 127.0.0.1:39644:9644
    volumes:
      - broker-3:/var/lib/strandline

  minio:
    build: {context: ../.., target: minio}
    command: [server, /data]
    environment:
      MINIO_ROOT_USER: strandline
      MINIO_ROOT_PASSWORD: strandline-secret
    volumes:
      - minio:/data

  prometheus:
    image: prom/prometheus:v3.5.0
    ports:
      - 127.0.0.1:9090:9090
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
      - {source: alerts, target: /etc/prometheus/alerts.yml}

  grafana:
    image: grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/strandline.json
    ports:
      - 127.0.0.1:3000:3000
    configs:
      - {source: datasource, target: /etc/grafana/provisioning/datasources/prometheus.yaml}
      - {source: dashboards, target: /etc/grafana/provisioning/dashboards/strandline.yaml}
      - {source: dashboard, target: /etc/grafana/dashboards/strandline.json}

configs:
  prometheus:
    content: |
      global:
        scrape_interval: 10s
      rule_files: [alerts.yml]
      scrape_configs:
        - job_name: strandline
          static_configs:
            - targets: ["broker-1:9644", "broker-2:9644", "broker-3:9644"]
  alerts:
    file: ../../docs/operations/alerts.yml
  datasource:
    content: |
      apiVersion: 1
      datasources:
        - {name: Prometheus, type: prometheus, url: "http://prometheus:9090", isDefault: true}
  dashboards:
    content: |
      apiVersion: 1
      providers:
        - {name: strandline, options: {path: /etc/grafana/dashboards}}
  dashboard:
    file: ../../docs/operations/dashboard.json

volumes:
  broker-1:
  broker-2:
  broker-3:
  minio:
