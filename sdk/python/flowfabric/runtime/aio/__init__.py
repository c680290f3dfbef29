"""Drives async tasks on an event loop."""
