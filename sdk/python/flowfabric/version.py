"""As in pyproject.toml."""

VERSION = "0.6.0"
