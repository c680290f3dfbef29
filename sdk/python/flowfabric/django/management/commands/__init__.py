"""The management commands of `flowfabric.django`."""
