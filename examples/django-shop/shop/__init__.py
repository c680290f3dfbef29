"""A shop whose orders are fulfilled in the background."""
