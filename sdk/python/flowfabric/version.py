"""As in pyproject.toml."""

VERSION = "0.5.0"
