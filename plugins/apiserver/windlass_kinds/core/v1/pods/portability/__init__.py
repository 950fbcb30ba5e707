"""Rules that Kubernetes enforces for pods, although Windlass can run a pod that breaks them.

They are kept apart from the other rules because the pods of a StatefulSet inherit exceptions from only these.
"""
