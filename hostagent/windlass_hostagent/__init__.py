"""The host agent: what kubelet and kube-proxy do. It makes one machine run the pods that are bound to its Node.

The agent decides what must happen, and plugins' drivers do it: a runtime, a network, a Service proxy and volume
drivers. It imports none of them. `main.py` builds them from the configuration, and `agent.py` starts every part as a
task. Read `HostAgent._run_parts` for their order, and then `pods/`.

- `node/` registers the Node and reports its state. `eviction/` and `shutdown/` end pods for the node's sake.
  `confinement/` keeps one pod from taking all of its memory or processes.
- `services/` and `policies/` pass Services and NetworkPolicies to their drivers, and `dns_server/` resolves their
  names. `networking.py` starts them.
- `provisioning/` creates volumes, `devices/` assigns hardware, and `workers/` runs plugins' own work.
- `server/` serves logs, exec and the measurements of `stats/`.

Containers outlive the agent, and the agent may be killed between any two steps. So desired state is in the API, actual
state is on the host, and every step is safe to repeat. A step that changes the host is followed by a *failpoint*
(`failpoints.py`), at which the crash tests kill the agent. `cleanup.py` removes what pods have left, without an API
server.

A node that runs pods but lacks something that users expect is *degraded*. It stays Ready, and a condition gives the
reason (`degraded.py`). A *hollow* node is the same agent on a runtime that runs nothing (`hollow_node.py`).
"""
