"""Converts arguments and results to and from JSON, following their type annotations."""
