"""Runs Compose files: loads them as Docker Compose does, and translates them into manifests."""
