"""The API group without a name."""
