"""Runs Python on the cluster."""
