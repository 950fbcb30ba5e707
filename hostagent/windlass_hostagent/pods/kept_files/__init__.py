"""Passes the writable layer of a Compose service's container to the next one, as Docker does until it is recreated.

`choice.py` decides which layer a container gets, and `keeper.py` calls the runtime and reports to the Node. Decision
0031 has the whole design.
"""
