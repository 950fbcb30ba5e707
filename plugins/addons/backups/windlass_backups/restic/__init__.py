"""Runs restic, and turns its output and its failures into values and errors."""
