"""Stops all pods of a node, for `windlass down` or because the machine shuts down.

A *halt* stops a pod's containers as its deletion would, but the pod does not end: it starts again with the node.

- `order.py` has the order, and reports what is waited for.
- The running agent halts its pods in `halt.py`, while all its other parts keep serving them. `requests.py` does so for
  a command, and `halt_guard.py` for systemd-logind. `triggers.py` starts both.
- `unattended.py` stops the containers that no agent has stopped.

With `--shutdown-grace-period`, `guard.py` and `plan.py` instead end the pods within that time, as the kubelet does.
"""
