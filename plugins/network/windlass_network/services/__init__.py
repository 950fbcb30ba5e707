"""What the Service proxies share. This is how a Service gets to them.

1. The registry allocates a Service's cluster IPs and node ports. Controllers write its EndpointSlices. For type
   LoadBalancer, they also assign an address from a pool and the node that announces it.
2. Every agent watches Services, EndpointSlices and its own pods' host ports, and passes the changes to the proxy
   driver.
3. `windlass_network/services/frontends.py` computes each frontend's addresses and endpoints, and which addresses are
   not allowed.
4. The `nftables` driver updates elements of kernel maps in one transaction. Where nftables is not available, the
   `userspace` driver listens on the addresses itself. A frontend that cannot be served causes an Event on its Service
   or pod.
"""
