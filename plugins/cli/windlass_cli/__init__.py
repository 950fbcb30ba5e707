"""Everyday work with applications: the commands that kubectl also has, such as `logs` and `rollout`."""
