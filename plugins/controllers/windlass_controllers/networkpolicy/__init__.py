"""Resolves NetworkPolicies' selectors for the nodes. This is how a policy takes effect.

1. The controller `networkpolicy` resolves a policy's selectors to addresses, and publishes them as EndpointSlices,
   because a node may not read other nodes' pods. The policies of a namespace share the slices of equal selectors.
2. Each agent computes the allowed addresses and ports for its own pods (`windlass_hostagent/policies/plan.py`) and
   passes them to the policy driver. A new pod's containers wait until the driver has applied them.
3. The driver keeps one nftables table. Pods are elements of sets and maps, so rules change only when a policy
   changes.

`isolation.py` is another controller. It maintains the policies that isolate users' namespaces.
"""
