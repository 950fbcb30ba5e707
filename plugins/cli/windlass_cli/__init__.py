"""Everyday work with applications: the commands such as `get` and `logs`, and the diagnosis behind `why`."""
