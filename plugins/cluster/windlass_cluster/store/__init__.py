"""What the commands do with the store and the keys directly, without an API server."""
