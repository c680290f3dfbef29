"""Locates the server, and starts or joins an embedded server for a file or a database URL."""
