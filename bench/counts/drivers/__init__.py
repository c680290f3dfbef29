"""The same app in each SDK."""
