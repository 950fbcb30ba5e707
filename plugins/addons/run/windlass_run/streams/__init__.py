"""The client's end of a run's three standard streams."""
