"""Saves, restores and reports exceptions."""
