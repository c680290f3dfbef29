"""Starts, reloads, recycles and stops worker processes."""
