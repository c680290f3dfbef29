"""Connects runs to OpenTelemetry, Sentry and `logging`."""
