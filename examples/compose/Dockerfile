# The worker's image. compose.yaml passes the release's folder as `dist`. The wheel includes ff, for the health check.
FROM python:3.15-slim
RUN --mount=from=dist,target=/dist pip install --no-cache-dir --no-index --find-links /dist flowfabric
WORKDIR /app
COPY shop.py .
USER 999:999
