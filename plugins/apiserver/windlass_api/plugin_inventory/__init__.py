"""The resource `plugins`, which lists the API server's plugins."""
