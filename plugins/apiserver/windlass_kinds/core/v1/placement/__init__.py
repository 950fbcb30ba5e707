"""Scheduling constraints: node selectors, affinity, taints, tolerations and topology spread."""
