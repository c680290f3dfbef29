"""Tests of the Helm chart and the Compose files that need no container engine."""
