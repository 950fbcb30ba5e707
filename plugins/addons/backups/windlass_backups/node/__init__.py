"""The backups and restores that a host agent runs, and what it may do for them."""
