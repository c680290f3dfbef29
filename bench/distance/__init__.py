"""Measures engines whose database is several milliseconds away. test/staging shares the proxy and the client."""
