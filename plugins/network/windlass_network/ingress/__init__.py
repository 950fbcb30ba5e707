"""Ingress through nginx.

1. `plan.py` turns Ingresses and their annotations into sites and upstreams, and `config/` renders them for nginx.
2. Each upstream's endpoints are a file that nginx's workers read (`config/balancer.lua`), so only other changes need
   a reload.
3. nginx outlives its controller, and the next one adopts it (`process.py`). The API server's and the DNS server's
   sockets outlive their processes in a similar way (`windlass/serving/handover.py`).
"""
