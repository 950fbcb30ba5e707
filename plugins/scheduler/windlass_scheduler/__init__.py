"""The scheduler (`framework`) and its default policies, one per module."""
