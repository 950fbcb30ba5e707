"""`windlass up --api-address`: one address for all API servers.

The address is that of the LoadBalancer Service `kube-system/windlass-api`, so it is in the store and its backups, and
moves between the control planes as a pool address does. Every node's proxy forwards it to the API servers.

1. `checks.py` rejects an address that cannot work, and `setting.py` writes the Service.
2. The load balancer controller assigns the address, and names the control planes that announce it.
3. In each API server, `controller.py` writes the Service's endpoints, and has the machine's certificate and the
   administrator's kubeconfig updated.

Windlass's own processes on a control plane never use the address, because it needs them in order to work.
"""
