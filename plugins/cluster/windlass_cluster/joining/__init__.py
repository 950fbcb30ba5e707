"""What a cluster passes to a machine that joins it.

1. `windlass token create` creates a bootstrap token Secret and publishes the CA in the ConfigMap `cluster-info` in
   `kube-public`.
2. `windlass join` verifies that CA against the hash that it was given, and uses the token to request a certificate
   (`windlass_api/joins/node_joins.py`).
3. The host agent starts with that certificate, as on every other node.

`prepared` makes the token, and a key that vouches for the CA, before the cluster exists. `resuming` brings a worker
back at a new address, and `claiming` keeps a copy of its disk from taking its Node.
"""
