"""Several pods on one device, each with a share in thousandths.

The scheduler accounts for shares per device, and the agent gives pods with the same number the same device. Without
this plugin nothing chooses a number, so every pod gets the whole device in its limits, as on Kubernetes.
"""
