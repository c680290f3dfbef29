"""As in pyproject.toml."""

VERSION = "0.7.0"
