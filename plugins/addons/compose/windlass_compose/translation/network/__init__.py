"""How a service is reached: its networks, names and ports."""
