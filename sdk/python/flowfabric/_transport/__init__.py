"""Sends HTTP requests to the server, for sync and async callers."""
