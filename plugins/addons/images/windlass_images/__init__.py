"""Builds images of Python projects, and keeps pushed images in the cluster."""
