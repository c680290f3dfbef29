"""Feeds Celery's own worker with runs. bootstep.py is the entry point."""
