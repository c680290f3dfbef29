"""The Python driver, and one adapter for each engine."""
