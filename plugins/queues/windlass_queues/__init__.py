"""Queues, which share a cluster fairly among Jobs."""
