"""Runs Kubernetes' own end-to-end suite, which the user supplies, against two simulated machines."""
