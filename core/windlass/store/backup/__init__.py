"""Backup and restore, independent of the storage backend.

`format.py` and `encryption.py` describe the file, and `transfer.py` copies between it and a store. The API server takes
two kinds of backup: those in the data directory, which are on by default (`local.py`), and those that the configuration
schedules, for another disk (`schedule.py`).
"""
