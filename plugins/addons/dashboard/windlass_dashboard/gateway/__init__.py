"""The HTTP server that `windlass dashboard` runs on loopback. It adds the user's credentials to the browser's requests."""
