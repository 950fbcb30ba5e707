"""Keeps the failure of a third party's code from spreading, at three levels of protection and cost.

1. A guard in the caller's thread names the plugin in an error. `windlass.boundary` implements it. `guards.py` chooses
   the wrapper for each hook, which is often the proxy of `guarded_driver.py`. Code that runs for every request gets no
   more than this (`inline.py`), because a thread would cost too much there.
2. A thread with a deadline lets the caller continue when synchronous code blocks or never returns (`guarding.py`, and
   `startup.py` for imports). A thread cannot be killed, so a plugin that hangs is not called again until it returns.
3. A child process also contains a crash or a memory leak. An administrator chooses it with `isolate = true`.
   `driver.py` is the parent's side and `child.py` the other, and they talk through `peer.py` and `wire.py`.

At each level the caller sees the driver's own Protocol, so it needs no case for third parties. The host agent's loops
catch only a driver's own error type, and `host_drivers.py` converts other exceptions to it. `watchdog.py` names a
plugin that blocks the event loop, which no wrapper can prevent.

This is protection against faults. It is no security boundary: a plugin has the privileges of its process.
"""
