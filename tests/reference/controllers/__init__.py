"""Compares the objects that the controllers and the scheduler write with those of Kubernetes."""
