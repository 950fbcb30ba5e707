"""The test kit, for plugins' authors and for Windlass's own tests. `windlass_pytest` offers it as fixtures.

Choose the cheapest part that can show a behaviour:

- `reader.py`, `clock.py`, `proxy.py` and `policy.py` are fakes, for a unit test of one component. The clock moves only
  when the test advances it, so no test has to sleep.
- `conformance/` has one suite for each kind of driver. Built-in, fake and third-party drivers run the same suite, which
  keeps a fake from drifting away from the real thing.
- `cluster/` runs a complete cluster in the test's process. Its nodes are *hollow* by default: the real agent, on a
  runtime that runs nothing.
- `simulation/` injects faults into such a control plane, from a seed.
- `dockerd.py`, `zookeeper.py` and `netns.py` start real daemons and namespaces of the test's own, so the machine's are
  not affected.

Core imports no plugin. The kit therefore finds the agent and the scheduler's parts through the entry points of the
group `windlass.testing`.
"""
