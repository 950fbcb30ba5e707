"""Runs Compose projects under Docker Compose and under Windlass, and compares what the containers and the host see."""
