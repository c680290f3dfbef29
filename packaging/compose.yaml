# Start a server on SQLite:
#   FF_API_TOKEN=… docker compose -f packaging/compose.yaml up -d
# Or start PostgreSQL and a server that uses it:
#   FF_API_TOKEN=… POSTGRES_PASSWORD=… FF_STORE_URL=postgres://flowfabric:…@postgres/flowfabric \
#     docker compose -f packaging/compose.yaml --profile postgres up -d
services:
  flowfabric:
    build: {context: .., dockerfile: packaging/Dockerfile}
    environment:
      FF_API_TOKEN: ${FF_API_TOKEN:?set it to the token that clients will use}
      FF_STORE_URL: ${FF_STORE_URL:-sqlite:/var/lib/flowfabric/flowfabric.db}
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["flowfabric:/var/lib/flowfabric"]
    restart: unless-stopped # the server waits up to a minute for PostgreSQL
    stop_grace_period: 60s
  postgres:
    profiles: [postgres]
    image: postgres:16
    environment:
      POSTGRES_USER: flowfabric
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-} # the image rejects an empty password
    volumes: ["postgres:/var/lib/postgresql/data"]
    restart: unless-stopped
volumes:
  flowfabric:
  postgres:
