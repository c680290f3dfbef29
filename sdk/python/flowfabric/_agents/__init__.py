"""What the adapters for agent libraries share. Nothing here imports such a library."""
