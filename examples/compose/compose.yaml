# PostgreSQL, a server, a Python worker and Prometheus. See doc/guides/kubernetes.md#compose.
name: shop

x-image: &image "flowfabric:0.7.0"
x-store-url: &store-url postgres://flowfabric:${POSTGRES_PASSWORD:?set it to letters and digits}@postgres:5432/flowfabric
x-token: &token ${FF_API_TOKEN:?set it to the token that clients will use}

services:
  postgres:
    image: postgres:16
    environment:
      POSTGRES_USER: flowfabric
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      # This uses TCP, because the Unix socket already responds while the image initializes the database.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, flowfabric]
      interval: 5s
      start_period: 60s
    restart: unless-stopped

  schema:
    image: *image
    pull_policy: never
    entrypoint: [ff, schema]
    environment:
      FF_STORE_URL: *store-url
    healthcheck: {disable: true}
    depends_on:
      postgres: {condition: service_healthy}

  server:
    image: *image
    pull_policy: never
    environment:
      FF_STORE_URL: *store-url
      FF_API_TOKEN: *token
      FF_API_TOKEN_HASHES: read:${METRICS_TOKEN_HASH:?set it to the SHA-256 hash of METRICS_TOKEN}
    ports: ["127.0.0.1:9090:9090"]
    healthcheck:
      test: [CMD, ff, ready, --url, "http://127.0.0.1:9090"]
      interval: 5s
      start_period: 60s
    depends_on:
      schema: {condition: service_completed_successfully}
    restart: unless-stopped
    stop_grace_period: 60s

  worker:
    build:
      context: .
      additional_contexts: {dist: ../../build/dist}
    command: [python, -m, flowfabric, work, "shop:app", --grace, 30s]
    environment:
      FF_URL: http://server:9090
      FF_API_TOKEN: *token
      FF_WORKER_HEALTH_ADDR: 127.0.0.1:9091
    healthcheck:
      test: [CMD, ff, ready, --url, "http://127.0.0.1:9091"]
      interval: 5s
      start_period: 60s
    depends_on:
      server: {condition: service_healthy}
    restart: unless-stopped
    stop_grace_period: 45s # the default of 10s would kill the worker during its grace period

  # Its port is not published, because Prometheus would show the metrics without a token.
  prometheus:
    image: prom/prometheus:v3.5.0
    configs: [{source: prometheus, target: /etc/prometheus/prometheus.yml}]
    volumes: ["prometheus:/prometheus"]
    restart: unless-stopped

configs:
  prometheus:
    content: |
      scrape_configs:
        - job_name: flowfabric
          scrape_interval: 15s
          honor_labels: true # some metrics have their own label named namespace
          authorization: {credentials: "${METRICS_TOKEN:?set it to the token that Prometheus will use}"}
          static_configs: [{targets: ["server:9090"]}]

volumes:
  postgres:
  prometheus:
