"""As in pyproject.toml."""

VERSION = "0.4.0"
