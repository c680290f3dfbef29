"""Sends the requests of the worker protocol, and retries them."""
