"""Change a running cluster without restarting a pod: convert its store, and promote or demote a machine.

Each change has one commit point, the atomic write of `cluster.json`, because that file alone decides what `windlass up`
starts. Every step before and after it can be repeated, so an interrupted command is simply run again.
"""
