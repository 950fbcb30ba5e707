"""Compare the loading of Compose files with `docker compose config`."""
