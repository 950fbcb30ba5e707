"""What `windlass why`, `status`, `doctor` and the dashboard report about backups."""
