"""The result backend `flowfabric`."""
