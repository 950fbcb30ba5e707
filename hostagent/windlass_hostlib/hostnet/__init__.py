"""Host networking functions for built-in and third-party network drivers."""
