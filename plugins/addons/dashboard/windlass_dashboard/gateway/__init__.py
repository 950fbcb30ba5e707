"""The HTTP server of `windlass dashboard`, on loopback. It adds the user's credentials to the browser's requests."""
