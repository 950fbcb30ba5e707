"""Takes over from Docker Compose on this machine: its volumes are used in place, once its containers have stopped."""
