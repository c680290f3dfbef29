"""Encrypts values before they leave the process, as doc/reference/worker-protocol.md specifies."""
