"""Keeps leases alive, and handles lost leases and frozen workers."""
