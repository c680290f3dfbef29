"""Calls task functions and step functions, and drives sync tasks on threads."""
