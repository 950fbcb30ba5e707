"""Publishes a pod's volumes through their drivers, refreshes them, mounts them into containers, and removes them."""
