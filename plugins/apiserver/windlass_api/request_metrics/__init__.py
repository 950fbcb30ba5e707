"""The API server's request metrics."""
