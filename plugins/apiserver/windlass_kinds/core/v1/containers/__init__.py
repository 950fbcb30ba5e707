"""The container types of a pod, and their validation."""
