"""What `windlass doctor` and `windlass status` check."""
