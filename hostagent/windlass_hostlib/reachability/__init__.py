"""Finds the nodes that this machine cannot reach, so that it stops sending traffic to their pods (decision 0016).

The control plane needs 40 seconds to declare a node lost, and may be failing over at that moment. So every sender
decides for itself, from probes that the peer's kernel responds to. The verdict changes nothing in the API.

1. `windlass.tcp_probes` sends TCP SYNs. A reset is a response, so nothing has to listen on the peer.
2. `detector.py` chooses the probes of each round, and turns the responses into verdicts.
3. A large cluster has more peers than a round has probes. `unanswered.py` finds those that real traffic is waiting for.
4. `monitor.py` runs the rounds for the host agent and for the ingress controller, which pass each Service's
   EndpointSlices through `endpoints.py`.

The probe is a connection attempt to port 9 of the peer's pod gateway. It travels in the VXLAN tunnel, so only `host-gw`
and CNI plugins need a firewall rule. New connections, unanswered ones, UDP flows and clients with session affinity move
to other endpoints, with every Service proxy. A Service's last ready endpoints are never removed, and the DNS records of
a headless Service do not change. The agent logs `node_unreachable` and `node_reachable`.

The ingress does not use idle keep-alive connections to such a node either. A request that was already on its way waits
for `proxy-connect-timeout` or `proxy-read-timeout`, and is then retried if that is safe.
"""
