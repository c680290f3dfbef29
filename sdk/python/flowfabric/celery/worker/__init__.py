"""What `celery worker` runs on a FlowFabric broker. Programs that only send tasks never import it."""
