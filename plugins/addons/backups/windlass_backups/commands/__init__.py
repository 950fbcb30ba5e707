"""`windlass volumes`. The commands only create objects and follow them, so the work survives an interruption."""
