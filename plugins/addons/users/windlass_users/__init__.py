"""Gives a person access to the cluster, and takes it away."""
