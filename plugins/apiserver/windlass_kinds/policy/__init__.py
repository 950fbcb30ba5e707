"""The API group `policy`."""
