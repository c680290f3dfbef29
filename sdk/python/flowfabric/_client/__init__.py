"""Submits and finds runs, and reads their streams."""
