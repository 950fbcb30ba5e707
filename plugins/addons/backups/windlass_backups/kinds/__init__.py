"""The kinds of the group `backup.windlass.dev`."""
