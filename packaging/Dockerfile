# An image that runs ff-server as a non-root user and supports every store. From the repository root:
#   docker build -f packaging/Dockerfile -t flowfabric .
#   docker run -e FF_API_TOKEN=… -p 127.0.0.1:9090:9090 -v flowfabric:/var/lib/flowfabric flowfabric
FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential ninja-build pkg-config python3-venv \
  libsqlite3-dev libssl-dev nettle-dev libyaml-dev libpq-dev libhiredis-dev
COPY . /src
WORKDIR /src
RUN PATH=$(tool/toolchain-path cmake) \
  && cmake --preset release -B /build \
  && cmake --build /build --target flowfabric flowfabric_archive ff ff-server modules \
  && tool/package /build /packages

FROM debian:12-slim
COPY --from=build /packages/flowfabric*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/flowfabric*.deb ca-certificates tzdata \
  && rm -rf /tmp/flowfabric*.deb /var/lib/apt/lists/* /etc/default/flowfabric \
  && useradd --system --home-dir /var/lib/flowfabric flowfabric \
  && install -d -o flowfabric -g flowfabric -m 700 /var/lib/flowfabric
USER flowfabric
ENV FF_DATA_DIR=/var/lib/flowfabric FF_LISTEN_ADDR=0.0.0.0:9090
VOLUME /var/lib/flowfabric
EXPOSE 9090
# A server that uses TLS responds to this plain HTTP request with 400, which also counts as healthy.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["bash", "-c", \
  "exec 3<>/dev/tcp/127.0.0.1/9090 && printf 'GET /healthz HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' >&3 && grep -qE '^HTTP/1.1 (200|400)' <&3"]
ENTRYPOINT ["ff-server"]
